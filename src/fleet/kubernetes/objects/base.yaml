# Every fleet's Kubernetes needs these. Kubernetes itself has roles for the other identities.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: "stead:kube-apiserver"}
roleRef: {kind: ClusterRole, name: "system:kubelet-api-admin"}
subjects: [{kind: User, name: "stead:kube-apiserver"}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: "stead:skydns"}
rules:
- {apiGroups: [""], resources: [services], verbs: [list, watch]}
- {apiGroups: [discovery.k8s.io], resources: [endpointslices], verbs: [list, watch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: "stead:skydns"}
roleRef: {kind: ClusterRole, name: "stead:skydns"}
subjects: [{kind: User, name: "stead:skydns"}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: stead-nodes}
spec:
  matchConstraints:
    resourceRules: [{apiGroups: [""], apiVersions: ["*"], operations: [CREATE], resources: [nodes]}]
  validations:
  - expression: "!('system:nodes' in request.userInfo.groups)"
    reason: Forbidden
    message: a Node is made by 'stead join'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: stead-nodes}
spec: {policyName: stead-nodes, validationActions: [Deny]}
