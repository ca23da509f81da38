version: "1.10"
mask: 0xff
limit: null
db:
  port: "5432"
  pools: {}
  example.org/scrape: true
