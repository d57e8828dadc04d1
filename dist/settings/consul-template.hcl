# Settings of stead-consul-template.service.
# To begin: add a template, then systemctl enable --now stead-consul-template

# Without this block, consul-template uses the etcd that /etc/stead/client.env names, or else the one on this machine.
#etcd {
#  endpoints = ["127.0.0.1:2379"]
#}

#vault {
#  address                = "http://127.0.0.1:8200"
#  vault_agent_token_file = "/etc/stead/consul-template.token"
#}

#template {
#  source      = "/etc/stead/web.conf.tpl"
#  destination = "/etc/nginx/conf.d/web.conf"
#  command     = "systemctl reload nginx"
#}
