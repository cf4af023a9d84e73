# The settings of MkDocs. build.py adds the folders, the version and the sidebar.
site_name: Keel
# A browser finds no index.html by itself in a folder on disk.
use_directory_urls: false
# build.py writes the index for the search.
plugins: []
markdown_extensions:
  - toc: {permalink: "#"}
  - sane_lists
  - pymdownx.highlight: {guess_lang: false}
  - pymdownx.superfences
