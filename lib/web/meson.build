lib_web = static_library('web', 'web.c', include_directories: inc, dependencies: dep_wire)
dep_web = declare_dependency(link_with: lib_web, dependencies: dep_wire)
# What every web UI has beside its own files.
web_files = files('dom.js', 'icon.svg', 'pager.js', 'router.js', 'style.css', 'widgets.js')
