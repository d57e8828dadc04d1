"""Finds the original programs, and starts the original Vault with nothing that reports to anybody.

scripts/conda-peers installs some of them, and ./dev unpacks Debian's Prometheus. These variables name the others:

  PEER_ETCD, PEER_ETCDCTL             one release from 3.4 to 3.7, built with Go 1.19 or later
  PEER_ETCD_3_6, PEER_ETCD_3_7        those releases of etcd
  PEER_STEAD_ETCD                     the etcd of stead 0.2
  PEER_STEAD_FLEET                    stead-fleet in a whole build of stead 0.3
  PEER_CONSUL_TEMPLATE, PEER_CONFD    consul-template 0.41.1 and confd 0.17
  PEER_SKYDNS, PEER_COREDNS, PEER_VULCAND, PEER_VCTL, PEER_FLANNELD
  PEER_CONTAINERD                     containerd 1.6, with its shim beside it. It needs root, version 1 of cgroups, and kubelet and
                                      Kubernetes' other programs beside PEER_KUBE_APISERVER.
  PEER_CRITEST, PEER_CRITEST_MIRROR   critest 1.34, and the root directory of a docker-registry with its images
  PEER_VAULT_CHART                    a checkout of hashicorp/vault-helm 0.34
  PEER_VAULT_K8S                      its injector, hashicorp/vault-k8s, built with CGO_ENABLED=0
  PEER_BUILDAH                        buildah 1.28
  PEER_PODMAN                         podman 4.3, with conmon and runc installed
  PEER_CHAOS                          `chaos` of Chaos Toolkit 1.19, installed with jsonpath2
  PEER_MOTO                           `moto_server` of moto 5, which tests/vault uses too
  PEER_GOSS, PEER_GOSS_SOURCE         Goss 0.4.9, and a checkout of that release for its own tests
  PEER_BASELINES                      a directory with dev-sec's linux-, ssh-, nginx- and postgres-baseline and cis-dil-benchmark
  PEER_EVENT_LOGS                     a directory of firmware's binary event logs with SHA-256, as tpm2-tools and Keylime have them
"""
import os
import re
import subprocess

import pytest

from harness.vault import VAULT_ENVIRONMENT, VaultServer

FROM_CONDA = ", or put micromamba on the PATH so that ./dev test peers installs it"
PROGRAMS = {
    "PEER_VAULT": "HashiCorp's vault" + FROM_CONDA,
    "PEER_KUBE_APISERVER": "kube-apiserver" + FROM_CONDA,
    "PEER_KUBE_APISERVER_1_33": "kube-apiserver 1.33.4" + FROM_CONDA,
    "PEER_KUBECTL": "kubectl" + FROM_CONDA,
    "PEER_CONTAINERD": "containerd 1.6, with its shim beside it (Debian's package is containerd)",
    "PEER_BUILDAH": "buildah (Debian's package is buildah)",
    "PEER_CRANE": "crane" + FROM_CONDA,
    "PEER_KO": "ko" + FROM_CONDA,
    "PEER_CRITEST": "critest of cri-tools 1.34",
    "PEER_SEAWEEDFS": "weed of SeaweedFS 4.18" + FROM_CONDA,
    "PEER_TOFU": "OpenTofu" + FROM_CONDA,
    "PEER_TERRAFORM": "Terraform" + FROM_CONDA,
    **{f"PEER_TERRAFORM_{name.upper()}": f"terraform-provider-{name}{FROM_CONDA}"
       for name in ("archive", "aws", "local", "null", "random", "time", "tls", "vault")},
    "PEER_CONSUL_TEMPLATE": "HashiCorp's consul-template 0.41",
    "PEER_CONFD": "upstream's confd 0.17",
    "PEER_SKYDNS": "SkyDNS 2.5",
    "PEER_COREDNS": "CoreDNS 1.15 with the plugins etcd and bind",
    "PEER_CHAOS": "chaos of Chaos Toolkit 1.19 (pip install chaostoolkit jsonpath2)",
    "PEER_GOSS": "Goss 0.4 (Debian 13's package is goss)",
    "PEER_PODMAN": "podman (Debian's package is podman)",
    "PEER_PROMETHEUS": "Prometheus (Debian's package is prometheus)",
    "PEER_PROMTOOL": "promtool (Debian 12 has it in the package prometheus, and Debian 13 in promtool)",
    "PEER_ETCD": "upstream's etcd (Debian's package is etcd-server)",
    "PEER_ETCDCTL": "upstream's etcdctl (Debian's package is etcd-client)",
    "PEER_ETCD_3_6": "upstream's etcd 3.6",
    "PEER_ETCD_3_7": "upstream's etcd 3.7, with its etcdctl and etcdutl beside it",
    "PEER_STEAD_ETCD": "the etcd of stead 0.2",
    "PEER_STEAD_FLEET": "stead-fleet in a whole build of stead 0.3",
    "PEER_VULCAND": "upstream's vulcand 0.9",
    "PEER_VCTL": "upstream's vctl 0.9",
}
START_TIMEOUT_S = 120  # The originals are large, and the machine may be busy.

VAULT_SETTINGS = """
disable_mlock = true
disable_clustering = true
telemetry { prometheus_retention_time = "0s" }
"""


def original(variable):
    """The path that the variable names. The test is skipped if there is none, or if the program could reach a network."""
    path = os.environ.get(variable)
    if not path:
        pytest.skip(f"set {variable} to the path of {PROGRAMS[variable]}")
    if not (os.path.isfile(path) and os.access(path, os.X_OK)):
        pytest.fail(f"{variable} names {path}, which is not a program", pytrace=False)
    links = subprocess.run(["ip", "-o", "link", "show", "up"], check=True, capture_output=True, text=True).stdout
    if re.findall(r"^\d+: ([^:@]+)", links, re.M) != ["lo"]:
        pytest.skip("the originals run only with loopback as their network: use scripts/isolate, as root or with sudo")
    return os.path.abspath(path)


def release(*command):
    """The major and minor version that the command prints first, such as "3.5"."""
    said = subprocess.run(command, check=True, capture_output=True, text=True, env={"ETCDCTL_API": "3", **VAULT_ENVIRONMENT})
    return re.search(r"\d+\.\d+", said.stdout)[0]


class OriginalVault(VaultServer):
    def __init__(self):
        binary = original("PEER_VAULT")
        super().__init__(settings=VAULT_SETTINGS)
        self.binary = binary
        self.env = {**VAULT_ENVIRONMENT, "HOME": str(self.dir)}

    def start(self, timeout=START_TIMEOUT_S):
        return super().start(timeout)
