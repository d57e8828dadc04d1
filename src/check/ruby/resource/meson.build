check_resource_ruby = []
