# make_site.py adds the folders, and the navigation from docs/README.md. Build the site with docs/site.sh.
site_name: confman
use_directory_urls: false
theme:
  name: material
  font: false
  features: [navigation.tabs, navigation.top, search.highlight]
  palette:
    primary: blue grey
extra_css: [style.css]
plugins: [search]
markdown_extensions:
  - attr_list
  - tables
  - toc:
      permalink: true
      # This gives headings the same anchors as GitHub does.
      slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}}
  - pymdownx.highlight
  - pymdownx.superfences:
      custom_fences:
        - name: mermaid
          class: mermaid
          format: !!python/name:pymdownx.superfences.fence_code_format
