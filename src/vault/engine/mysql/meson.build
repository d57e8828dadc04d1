vault_sources += files('mysql_driver.c', 'mysql_dsn.c', 'mysql_sql.c')
# Only these files see libmariadb's headers. Macros in those name banned calls, so mysql_relay.h includes
# base/banned.h after them.
lib_vault_mysql = static_library('vault_mysql', 'mysql_link.c', 'mysql_relay.c', include_directories: inc,
  c_args: '-DBASE_BANNED_H', dependencies: [dep_base, dep_ssl, dep_mariadb])
foreach name : ['mysql_dsn', 'mysql_sql']
  vault_tests += [[name, files('test_' + name + '.c')]]
  vault_fuzz += [[name, files('fuzz_' + name + '.c')]]
endforeach
vault_fuzz += [['mysql_relay', files('fuzz_mysql_relay.c')]]
