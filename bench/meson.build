# Programs that measure, built on request: ninja bench_etcd, bench_vault, bench_rkt.
bench_h2client = static_library('bench_h2client', 'h2client.c', build_by_default: false,
  dependencies: [dep_base, dep_pb, dep_nghttp2, dep_ssl])
dep_bench = declare_dependency(link_with: bench_h2client, dependencies: [dep_base, dep_pb, dep_nghttp2, dep_ssl])
bench_fdatasync = executable('bench_fdatasync', 'fdatasync.c', build_by_default: false,
  dependencies: dep_bench, include_directories: '.')
bench_etcd = [bench_fdatasync]
foreach name : ['watch_load', 'fill', 'puts', 'bare_server', 'latency', 'kubernetes', 'pods']
  bench_etcd += executable('bench_' + name, name + '.c', build_by_default: false,
    dependencies: dep_bench, include_directories: '.')
endforeach
bench_vault = [bench_fdatasync,
  executable('bench_echo', 'bench_echo.c', build_by_default: false, dependencies: dep_io)]
foreach name : ['vault_store', 'vault_leases']
  bench_vault += executable('bench_' + name, name + '.c', build_by_default: false,
    dependencies: [dep_bench, dep_vault], include_directories: '.')
endforeach
bench_rkt = [rkt_programs,
  executable('bench_run_each', 'run_each.c', build_by_default: false, dependencies: dep_base)]
foreach name : ['nothing', 'namespaces']
  bench_rkt += executable('bench_' + name, name + '.c', build_by_default: false,
    link_args: '-static', c_args: '-fno-pie', override_options: 'b_pie=false',
    include_directories: inc)
endforeach
alias_target('bench_etcd', bench_etcd)
alias_target('bench_vault', bench_vault)
alias_target('bench_rkt', bench_rkt)
