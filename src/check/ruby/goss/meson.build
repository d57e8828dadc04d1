check_goss_ruby = []
