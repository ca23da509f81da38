confman_suite(confman_metrics_tests net/metrics 300)
