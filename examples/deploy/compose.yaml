# Three members and any number of readers. Each member finds itself by its service's name.
x-billing: &billing
  image: billing:1.0
  init: true  # Process 1 would ignore a SIGTERM that it does not handle.
  restart: unless-stopped
  environment:
    CONFMAN_MEMBERS: billing-0,billing-1,billing-2
    CONFMAN_DIRECTORY: /data/confman
    CONFMAN_SECRET_FILE: /run/secrets/confman
  secrets: [confman]
  healthcheck:  # Your server answers with node.ready().
    test: [CMD, curl, --fail, --silent, "http://127.0.0.1:8080/ready"]
    interval: 2s
    start_period: 30s

services:
  billing-0: {<<: *billing, volumes: ["billing-0:/data"]}
  billing-1: {<<: *billing, volumes: ["billing-1:/data"]}
  billing-2: {<<: *billing, volumes: ["billing-2:/data"]}
  worker: {<<: *billing, volumes: [/data], deploy: {replicas: 2}}

volumes: {billing-0: {}, billing-1: {}, billing-2: {}}
# Create the file with `confman secret`. Recreate the containers after a change.
secrets: {confman: {file: billing.secret}}
