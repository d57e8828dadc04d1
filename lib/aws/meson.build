lib_aws = static_library('aws', 'client.c', 'credentials.c', 'login.c', 'text.c', include_directories: inc, dependencies: [dep_json, dep_http_client])
dep_aws = declare_dependency(link_with: lib_aws, dependencies: [dep_json, dep_http_client])
unit_tests += [['aws', 'aws_client', files('test_client.c'), dep_aws]]
unit_tests += [['aws', 'aws_credentials', files('test_credentials.c'), dep_aws]]
unit_tests += [['aws', 'aws_text', files('test_text.c'), dep_aws]]
fuzz_targets += [['aws', 'aws_text', files('fuzz_text.c'), dep_aws]]
