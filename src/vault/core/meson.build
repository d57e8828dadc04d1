vault_sources += files('dial.c', 'fetch.c', 'field.c', 'field_json.c', 'fleet_names.c',
  'go_text.c', 'help.c', 'ident.c', 'inflight.c', 'internal.c',
  'members.c', 'mount.c', 'names.c', 'once.c', 'out.c', 'outside.c', 'page.c', 'parse.c', 'path_secret.c', 'place.c', 'req.c',
  'route.c', 'scratch.c', 'stream.c', 'text.c', 'totp_qr.c', 'unsupported.c', 'upload.c')
foreach name : ['field', 'ident', 'members', 'outside', 'parse', 'route', 'text']
  vault_tests += [[name, files('test_' + name + '.c')]]
endforeach
foreach name : ['parse']
  vault_fuzz += [[name, files('fuzz_' + name + '.c')]]
endforeach

# failure_testing.h has these wrappers, and each test has those that it adds.
dep_vault_core_failures = declare_dependency(link_args: '-Wl,--wrap=' + ',--wrap='.join([
  'arena_alloc', 'arena_dup', 'arena_fmt', 'pthread_mutex_unlock',
  'store_delete', 'store_list', 'store_peek', 'store_put', 'store_scan', 'store_touch']))
foreach name, wraps : {'dial': '-Wl,--wrap=http_transfer_new', 'request': '-Wl,--wrap=pool_resume,--wrap=store_commit_async'}
  vault_tests += [[name, files('test_' + name + '.c'), declare_dependency(dependencies: dep_vault_core_failures, link_args: wraps)]]
endforeach
