vault_sources += files('blob.c', 'history.c', 'locks.c', 'plan_record.c', 'plans.c', 'record.c', 'rules.c', 'rules_check.c',
  'state_text.c', 'states.c', 'tfstate.c')
vault_tests += [['tfstate_tidy', files('test_tidy.c')]]
foreach name : ['rules_check', 'state_text']
  vault_tests += [['tfstate_' + name, files('test_' + name + '.c')]]
  vault_fuzz += [['tfstate_' + name, files('fuzz_' + name + '.c')]]
endforeach
