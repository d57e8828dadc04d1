vault_sources += files('aws.c', 'aws_config.c', 'aws_link.c', 'aws_role.c', 'aws_static.c', 'aws_sts.c', 'aws_user.c')
