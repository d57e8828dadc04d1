vault_sources += files('blob.c', 'history.c', 'locks.c', 'plan_file.c', 'plan_proto.c', 'plan_record.c', 'plan_value.c', 'plans.c', 'record.c',
  'rules.c', 'rules_check.c', 'space.c', 'state_text.c', 'states.c', 'tfstate.c', 'webhook.c', 'zip.c')
vault_tests += [['tfstate_tidy', files('test_tidy.c')], ['tfstate_plan_value', files('test_plan_value.c')]]
vault_tests += [['tfstate_space', files('test_space.c')]]
vault_fuzz += [['tfstate_plan_file', files('fuzz_plan_file.c')]]
foreach name : ['rules_check', 'state_text']
  vault_tests += [['tfstate_' + name, files('test_' + name + '.c')]]
  vault_fuzz += [['tfstate_' + name, files('fuzz_' + name + '.c')]]
endforeach
