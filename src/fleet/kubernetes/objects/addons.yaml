# flanneld enforces network policies.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: "stead:flannel"}
rules:
- {apiGroups: [""], resources: [pods, namespaces], verbs: [list, watch]}
- {apiGroups: [networking.k8s.io], resources: [networkpolicies], verbs: [list, watch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: "stead:flannel"}
roleRef: {kind: ClusterRole, name: "stead:flannel"}
subjects: [{kind: User, name: "stead:flannel"}]
---
# A worker's agent uses kubelet's certificate to read its metrics, to plan a drain, and to wait for the pods that it has evicted.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: "stead:nodes"}
rules:
- {apiGroups: [""], resources: [nodes/metrics], verbs: [get]}
- {apiGroups: [apps], resources: [replicasets, statefulsets], verbs: [get]}
- {apiGroups: [policy], resources: [poddisruptionbudgets], verbs: [list]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: "stead:nodes"}
roleRef: {kind: ClusterRole, name: "stead:nodes"}
subjects: [{kind: Group, name: "system:nodes"}]
---
# Charts name this service as a resolver. The servers list each machine's skydns as its endpoints.
apiVersion: v1
kind: Service
metadata: {name: kube-dns, labels: {k8s-app: kube-dns}}
spec:
  internalTrafficPolicy: Local
  ports: [{name: skydns, port: 53, protocol: UDP}, {name: skydns-tcp, port: 53}]
