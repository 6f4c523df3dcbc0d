/**
 * Definitions of the protobuf messages of Kubernetes' kinds. A test compares them with the
 * Go types in kube-apiserver 1.34. The messages of the remaining kinds are in api/kinds/protobuf,
 * which also explains the notation.
 */

import {
  type EncodedSource,
  legacyInlineSources,
  legacyPersistentSources,
} from '../../kinds/protobuf/legacy-volume-messages.ts';
import type { InlineSource } from '../../kinds/tasks/volume-types/volume-type.ts';
import { inlineTypes, persistentTypes } from '../../kinds/tasks/volume-types/volume-types.ts';

/** Defines `message` with one field for each volume type, followed by the messages of those types. */
function sourceMessages(
  message: string,
  types: ReadonlyMap<string, Pick<InlineSource, 'protobuf'>>,
  legacy: readonly EncodedSource[],
): string {
  const declared = [...types].flatMap(([name, { protobuf }]) => (protobuf ? { name, ...protobuf } : []));
  const encoded = [...legacy, ...declared];
  const fields = encoded.map(({ field, name, messages }) => `${field} ${name} ${messages[0].split(':')[0]}`);
  return [`${message}: ${fields.join(', ')}`, ...encoded.flatMap(({ messages }) => messages)].join('\n');
}

export const protobufMessages = `
Pod: 1 metadata+ ObjectMeta, 2 spec+ PodSpec, 3 status+ PodStatus
ObjectMeta: 1 name, 2 generateName, 3 namespace, 4 selfLink, 5 uid, 6 resourceVersion, 7 generation number?,
  8 creationTimestamp time?, 9 deletionTimestamp time, 10 deletionGracePeriodSeconds number, 11 labels {text},
  12 annotations {text}, 13 ownerReferences OwnerReference[], 14 finalizers text[],
  17 managedFields ManagedFieldsEntry[]
ManagedFieldsEntry: 1 manager, 2 operation, 3 apiVersion, 4 time time, 6 fieldsType, 7 fieldsV1 json, 8 subresource
OwnerReference: 1 kind+, 3 name+, 4 uid+, 5 apiVersion+, 6 controller flag, 7 blockOwnerDeletion flag
PodSpec: 1 volumes Volume[], 2 containers+ Container[], 3 restartPolicy,
  4 terminationGracePeriodSeconds number, 5 activeDeadlineSeconds number, 6 dnsPolicy, 7 nodeSelector {text},
  8 serviceAccountName, 9 serviceAccount, 10 nodeName, 11 hostNetwork flag?, 12 hostPID flag?,
  13 hostIPC flag?, 14 securityContext PodSecurityContext, 15 imagePullSecrets LocalObjectReference[],
  16 hostname, 17 subdomain, 18 affinity Affinity, 19 schedulerName, 20 initContainers Container[],
  21 automountServiceAccountToken flag, 22 tolerations Toleration[], 23 hostAliases HostAlias[],
  24 priorityClassName, 25 priority number, 26 dnsConfig PodDNSConfig, 27 shareProcessNamespace flag,
  28 readinessGates PodReadinessGate[], 29 runtimeClassName text*, 30 enableServiceLinks flag,
  31 preemptionPolicy text*,
  32 overhead {quantity}, 33 topologySpreadConstraints TopologySpreadConstraint[],
  34 ephemeralContainers EphemeralContainer[], 35 setHostnameAsFQDN flag, 36 os PodOS, 37 hostUsers flag,
  38 schedulingGates PodSchedulingGate[], 39 resourceClaims PodResourceClaim[], 40 resources ResourceRequirements,
  41 hostnameOverride text*
PodResourceClaim: 1 name+, 3 resourceClaimName text*, 4 resourceClaimTemplateName text*
Volume: 1 name+, 2 ...VolumeSource
${sourceMessages('VolumeSource', inlineTypes, legacyInlineSources)}
KeyToPath: 1 key+, 2 path+, 3 mode number
LocalObjectReference: 1 name
DownwardAPIVolumeFile: 1 path+, 2 fieldRef ObjectFieldSelector, 3 resourceFieldRef ResourceFieldSelector,
  4 mode number
ObjectFieldSelector: 1 apiVersion, 2 fieldPath+
ResourceFieldSelector: 1 containerName, 2 resource+, 3 divisor+ quantity
VolumeProjection: 1 secret SecretProjection, 2 downwardAPI DownwardAPIProjection,
  3 configMap ConfigMapProjection, 4 serviceAccountToken ServiceAccountTokenProjection,
  5 clusterTrustBundle ClusterTrustBundleProjection, 6 podCertificate PodCertificateProjection
PodCertificateProjection: 1 signerName, 2 keyType, 3 maxExpirationSeconds number, 4 credentialBundlePath, 5 keyPath,
  6 certificateChainPath
SecretProjection: 1 ...LocalObjectReference, 2 items KeyToPath[], 4 optional flag
DownwardAPIProjection: 1 items DownwardAPIVolumeFile[]
ConfigMapProjection: 1 ...LocalObjectReference, 2 items KeyToPath[], 4 optional flag
ServiceAccountTokenProjection: 1 audience, 2 expirationSeconds number, 3 path+
ClusterTrustBundleProjection: 1 name text*, 2 signerName text*, 3 labelSelector LabelSelector, 4 path+, 5 optional flag
LabelSelector: 1 matchLabels {text}, 2 matchExpressions LabelSelectorRequirement[]
LabelSelectorRequirement: 1 key+, 2 operator+, 3 values text[]
PersistentVolumeClaimSpec: 1 accessModes text[], 2 resources+ VolumeResourceRequirements, 3 volumeName,
  4 selector LabelSelector, 5 storageClassName text*, 6 volumeMode text*, 7 dataSource TypedLocalObjectReference,
  8 dataSourceRef TypedObjectReference, 9 volumeAttributesClassName text*
VolumeResourceRequirements: 1 limits {quantity}, 2 requests {quantity}
TypedLocalObjectReference: 1 apiGroup+ text*, 2 kind+, 3 name+
TypedObjectReference: 1 apiGroup+ text*, 2 kind+, 3 name+, 4 namespace text*
Container: 1 name+, 2 image, 3 command text[], 4 args text[], 5 workingDir, 6 ports ContainerPort[],
  7 env EnvVar[], 8 resources+ ResourceRequirements, 9 volumeMounts VolumeMount[], 10 livenessProbe Probe,
  11 readinessProbe Probe, 12 lifecycle Lifecycle, 13 terminationMessagePath, 14 imagePullPolicy,
  15 securityContext SecurityContext, 16 stdin flag?, 17 stdinOnce flag?, 18 tty flag?,
  19 envFrom EnvFromSource[], 20 terminationMessagePolicy, 21 volumeDevices VolumeDevice[],
  22 startupProbe Probe, 23 resizePolicy ContainerResizePolicy[], 24 restartPolicy text*,
  25 restartPolicyRules ContainerRestartRule[]
ContainerRestartRule: 1 action, 2 exitCodes ContainerRestartRuleOnExitCodes
ContainerRestartRuleOnExitCodes: 1 operator, 2 values number[]
ContainerPort: 1 name, 2 hostPort number?, 3 containerPort+ number, 4 protocol, 5 hostIP
EnvFromSource: 1 prefix, 2 configMapRef ConfigMapEnvSource, 3 secretRef SecretEnvSource
ConfigMapEnvSource: 1 ...LocalObjectReference, 2 optional flag
SecretEnvSource: 1 ...LocalObjectReference, 2 optional flag
EnvVar: 1 name+, 2 value, 3 valueFrom EnvVarSource
EnvVarSource: 1 fieldRef ObjectFieldSelector, 2 resourceFieldRef ResourceFieldSelector,
  3 configMapKeyRef ConfigMapKeySelector, 4 secretKeyRef SecretKeySelector, 5 fileKeyRef FileKeySelector
FileKeySelector: 1 volumeName+, 2 path+, 3 key+, 4 optional flag
ConfigMapKeySelector: 1 ...LocalObjectReference, 2 key+, 3 optional flag
SecretKeySelector: 1 ...LocalObjectReference, 2 key+, 3 optional flag
ResourceRequirements: 1 limits {quantity}, 2 requests {quantity}, 3 claims ContainerResourceClaim[]
ContainerResourceClaim: 1 name+, 2 request
ContainerResizePolicy: 1 resourceName+, 2 restartPolicy+
VolumeMount: 1 name+, 2 readOnly flag?, 3 mountPath+, 4 subPath, 5 mountPropagation text*, 6 subPathExpr,
  7 recursiveReadOnly text*
VolumeDevice: 1 name+, 2 devicePath+
Probe: 1 ...ProbeHandler, 2 initialDelaySeconds number?, 3 timeoutSeconds number?, 4 periodSeconds number?,
  5 successThreshold number?, 6 failureThreshold number?, 7 terminationGracePeriodSeconds number
ProbeHandler: 1 exec ExecAction, 2 httpGet HTTPGetAction, 3 tcpSocket TCPSocketAction, 4 grpc GRPCAction
ExecAction: 1 command text[]
HTTPGetAction: 1 path, 2 port+ intOrText?, 3 host, 4 scheme, 5 httpHeaders HTTPHeader[]
HTTPHeader: 1 name+, 2 value+
TCPSocketAction: 1 port+ intOrText?, 2 host
GRPCAction: 1 port+ number, 2 service+ text*
Lifecycle: 1 postStart LifecycleHandler, 2 preStop LifecycleHandler, 3 stopSignal text*
LifecycleHandler: 1 exec ExecAction, 2 httpGet HTTPGetAction, 3 tcpSocket TCPSocketAction, 4 sleep SleepAction
SleepAction: 1 seconds+ number
SecurityContext: 1 capabilities Capabilities, 2 privileged flag, 3 seLinuxOptions SELinuxOptions,
  4 runAsUser number, 5 runAsNonRoot flag, 6 readOnlyRootFilesystem flag, 7 allowPrivilegeEscalation flag,
  8 runAsGroup number, 9 procMount text*, 10 windowsOptions WindowsOptions, 11 seccompProfile SeccompProfile,
  12 appArmorProfile AppArmorProfile
WindowsOptions: 1 gmsaCredentialSpecName text*, 2 gmsaCredentialSpec text*, 3 runAsUserName text*, 4 hostProcess flag
Capabilities: 1 add text[], 2 drop text[]
SELinuxOptions: 1 user, 2 role, 3 type, 4 level
SeccompProfile: 1 type+, 2 localhostProfile text*
AppArmorProfile: 1 type+, 2 localhostProfile text*
EphemeralContainer: 1 ...Container, 2 targetContainerName
PodSecurityContext: 1 seLinuxOptions SELinuxOptions, 2 runAsUser number, 3 runAsNonRoot flag,
  4 supplementalGroups number[], 5 fsGroup number, 6 runAsGroup number, 7 sysctls Sysctl[],
  8 windowsOptions WindowsOptions, 9 fsGroupChangePolicy text*, 10 seccompProfile SeccompProfile,
  11 appArmorProfile AppArmorProfile, 12 supplementalGroupsPolicy text*, 13 seLinuxChangePolicy text*
Sysctl: 1 name+, 2 value+
Affinity: 1 nodeAffinity NodeAffinity, 2 podAffinity PodAffinity, 3 podAntiAffinity PodAntiAffinity
NodeAffinity: 1 requiredDuringSchedulingIgnoredDuringExecution NodeSelector,
  2 preferredDuringSchedulingIgnoredDuringExecution PreferredSchedulingTerm[]
NodeSelector: 1 nodeSelectorTerms+ NodeSelectorTerm[]
NodeSelectorTerm: 1 matchExpressions NodeSelectorRequirement[], 2 matchFields NodeSelectorRequirement[]
NodeSelectorRequirement: 1 key+, 2 operator+, 3 values text[]
PreferredSchedulingTerm: 1 weight+ number, 2 preference+ NodeSelectorTerm
PodAffinity: 1 requiredDuringSchedulingIgnoredDuringExecution PodAffinityTerm[],
  2 preferredDuringSchedulingIgnoredDuringExecution WeightedPodAffinityTerm[]
PodAffinityTerm: 1 labelSelector LabelSelector, 2 namespaces text[], 3 topologyKey+,
  4 namespaceSelector LabelSelector, 5 matchLabelKeys text[], 6 mismatchLabelKeys text[]
WeightedPodAffinityTerm: 1 weight+ number, 2 podAffinityTerm+ PodAffinityTerm
PodAntiAffinity: 1 requiredDuringSchedulingIgnoredDuringExecution PodAffinityTerm[],
  2 preferredDuringSchedulingIgnoredDuringExecution WeightedPodAffinityTerm[]
Toleration: 1 key, 2 operator, 3 value, 4 effect, 5 tolerationSeconds number
HostAlias: 1 ip+, 2 hostnames text[]
PodDNSConfig: 1 nameservers text[], 2 searches text[], 3 options PodDNSConfigOption[]
PodDNSConfigOption: 1 name, 2 value text*
PodReadinessGate: 1 conditionType+
TopologySpreadConstraint: 1 maxSkew+ number, 2 topologyKey+, 3 whenUnsatisfiable+, 4 labelSelector LabelSelector,
  5 minDomains number, 6 nodeAffinityPolicy text*, 7 nodeTaintsPolicy text*, 8 matchLabelKeys text[]
PodOS: 1 name+
PodSchedulingGate: 1 name+
PodStatus: 1 phase, 2 conditions PodCondition[], 3 message, 4 reason, 5 hostIP, 6 podIP, 7 startTime time,
  8 containerStatuses ContainerStatus[], 9 qosClass, 10 initContainerStatuses ContainerStatus[],
  11 nominatedNodeName, 12 podIPs PodIP[], 13 ephemeralContainerStatuses ContainerStatus[], 14 resize,
  15 resourceClaimStatuses PodResourceClaimStatus[], 16 hostIPs HostIP[], 17 observedGeneration number?,
  18 extendedResourceClaimStatus PodExtendedResourceClaimStatus
PodResourceClaimStatus: 1 name+, 2 resourceClaimName text*
PodExtendedResourceClaimStatus: 1 requestMappings+ ContainerExtendedResourceRequest[], 2 resourceClaimName+
ContainerExtendedResourceRequest: 1 containerName+, 2 resourceName+, 3 requestName+
PodCondition: 1 type+, 2 status+, 3 lastProbeTime+ time, 4 lastTransitionTime+ time, 5 reason, 6 message,
  7 observedGeneration number?
HostIP: 1 ip+
PodIP: 1 ip+
ContainerStatus: 1 name+, 2 state+ ContainerState, 3 lastState+ ContainerState, 4 ready+ flag,
  5 restartCount+ number, 6 image+, 7 imageID+, 8 containerID, 9 started flag, 10 allocatedResources {quantity},
  11 resources ResourceRequirements, 12 volumeMounts VolumeMountStatus[], 13 user ContainerUser,
  14 allocatedResourcesStatus ResourceStatus[], 15 stopSignal text*
ContainerUser: 1 linux LinuxContainerUser
LinuxContainerUser: 1 uid+ number, 2 gid+ number, 3 supplementalGroups number[]
ResourceStatus: 1 name+, 2 resources ResourceHealth[]
ResourceHealth: 1 resourceID+, 2 health
VolumeMountStatus: 1 name+, 2 mountPath+, 3 readOnly flag?, 4 recursiveReadOnly text*
ContainerState: 1 waiting ContainerStateWaiting, 2 running ContainerStateRunning,
  3 terminated ContainerStateTerminated
ContainerStateWaiting: 1 reason, 2 message
ContainerStateRunning: 1 startedAt+ time
ContainerStateTerminated: 1 exitCode+ number, 2 signal number?, 3 reason, 4 message, 5 startedAt+ time,
  6 finishedAt+ time, 7 containerID
Node: 1 metadata+ ObjectMeta, 2 spec+ NodeSpec, 3 status+ NodeStatus
NodeSpec: 1 podCIDR, 2 externalID, 3 providerID, 4 unschedulable flag?, 5 taints Taint[],
  6 configSource NodeConfigSource, 7 podCIDRs text[]
NodeConfigSource: 2 configMap ConfigMapNodeConfigSource
ConfigMapNodeConfigSource: 1 namespace+, 2 name+, 3 uid, 4 resourceVersion, 5 kubeletConfigKey+
Taint: 1 key+, 2 value, 3 effect+, 4 timeAdded time
NodeStatus: 1 capacity {quantity}, 2 allocatable {quantity}, 3 phase, 4 conditions NodeCondition[],
  5 addresses NodeAddress[], 6 daemonEndpoints+ NodeDaemonEndpoints, 7 nodeInfo+ NodeSystemInfo,
  8 images ContainerImage[], 9 volumesInUse text[], 10 volumesAttached AttachedVolume[], 11 config NodeConfigStatus,
  12 runtimeHandlers NodeRuntimeHandler[], 13 features NodeFeatures
NodeConfigStatus: 1 assigned NodeConfigSource, 2 active NodeConfigSource, 3 lastKnownGood NodeConfigSource, 4 error
NodeRuntimeHandler: 1 name+, 2 features NodeRuntimeHandlerFeatures
NodeRuntimeHandlerFeatures: 1 recursiveReadOnlyMounts flag, 2 userNamespaces flag
NodeFeatures: 1 supplementalGroupsPolicy flag
AttachedVolume: 1 name+, 2 devicePath+
NodeCondition: 1 type+, 2 status+, 3 lastHeartbeatTime+ time, 4 lastTransitionTime+ time, 5 reason, 6 message
NodeAddress: 1 type+, 2 address+
NodeDaemonEndpoints: 1 kubeletEndpoint+ DaemonEndpoint
DaemonEndpoint: 1 Port+ number
NodeSystemInfo: 1 machineID+, 2 systemUUID+, 3 bootID+, 4 kernelVersion+, 5 osImage+, 6 containerRuntimeVersion+,
  7 kubeletVersion+, 8 kubeProxyVersion+, 9 operatingSystem+, 10 architecture+, 11 swap NodeSwapStatus
NodeSwapStatus: 1 capacity number
ContainerImage: 1 names+ text[], 2 sizeBytes number?
Namespace: 1 metadata+ ObjectMeta, 2 spec+ NamespaceSpec, 3 status+ NamespaceStatus
NamespaceSpec: 1 finalizers text[]
NamespaceStatus: 1 phase, 2 conditions NamespaceCondition[]
NamespaceCondition: 1 type+, 2 status+, 4 lastTransitionTime+ time, 5 reason, 6 message
Event: 1 metadata+ ObjectMeta, 2 involvedObject+ ObjectReference, 3 reason, 4 message, 5 source+ EventSource,
  6 firstTimestamp+ time, 7 lastTimestamp+ time, 8 count number?, 9 type, 10 eventTime+ microTime,
  11 series EventSeries, 12 action, 13 related ObjectReference, 14 reportingComponent+, 15 reportingInstance+
ObjectReference: 1 kind, 2 namespace, 3 name, 4 uid, 5 apiVersion, 6 resourceVersion, 7 fieldPath
EventSource: 1 component, 2 host
EventSeries: 1 count number?, 2 lastObservedTime+ microTime
NewerEventSeries: 1 count+ number, 2 lastObservedTime+ microTime
NewerEvent: 1 metadata+ ObjectMeta, 2 eventTime+ microTime, 3 series NewerEventSeries, 4 reportingController,
  5 reportingInstance, 6 action, 7 reason, 8 regarding+ ObjectReference, 9 related ObjectReference, 10 note, 11 type,
  12 deprecatedSource+ EventSource, 13 deprecatedFirstTimestamp+ time, 14 deprecatedLastTimestamp+ time,
  15 deprecatedCount number?
Binding: 1 metadata+ ObjectMeta, 2 target+ ObjectReference
ComponentStatus: 1 metadata+ ObjectMeta, 2 conditions ComponentCondition[]
ComponentCondition: 1 type+, 2 status+, 3 message, 4 error
Service: 1 metadata+ ObjectMeta, 2 spec+ ServiceSpec, 3 status+ ServiceStatus
ServiceSpec: 1 ports ServicePort[], 2 selector {text}, 3 clusterIP, 4 type, 5 externalIPs text[],
  7 sessionAffinity, 8 loadBalancerIP, 9 loadBalancerSourceRanges text[], 10 externalName,
  11 externalTrafficPolicy, 12 healthCheckNodePort number?, 13 publishNotReadyAddresses flag?,
  14 sessionAffinityConfig SessionAffinityConfig, 17 ipFamilyPolicy text*, 18 clusterIPs text[],
  19 ipFamilies text[], 20 allocateLoadBalancerNodePorts flag, 21 loadBalancerClass text*,
  22 internalTrafficPolicy text*,
  23 trafficDistribution text*
ServicePort: 1 name, 2 protocol, 3 port+ number, 4 targetPort+ intOrText?, 5 nodePort number?, 6 appProtocol text*
SessionAffinityConfig: 1 clientIP ClientIPConfig
ClientIPConfig: 1 timeoutSeconds number
ServiceStatus: 1 loadBalancer+ LoadBalancerStatus, 2 conditions Condition[]
LoadBalancerStatus: 1 ingress LoadBalancerIngress[]
LoadBalancerIngress: 1 ip, 2 hostname, 3 ipMode text*, 4 ports PortStatus[]
PortStatus: 1 port+ number, 2 protocol+, 3 error text*
Condition: 1 type+, 2 status+, 3 observedGeneration number?, 4 lastTransitionTime+ time, 5 reason+, 6 message+
ConfigMap: 1 metadata+ ObjectMeta, 2 data {text}, 3 binaryData {bytes}, 4 immutable flag
Secret: 1 metadata+ ObjectMeta, 2 data {bytes}, 3 type, 4 stringData {text}, 5 immutable flag
ServiceAccount: 1 metadata+ ObjectMeta, 2 secrets ObjectReference[], 3 imagePullSecrets LocalObjectReference[],
  4 automountServiceAccountToken flag
PersistentVolumeClaim: 1 metadata+ ObjectMeta, 2 spec+ PersistentVolumeClaimSpec,
  3 status+ PersistentVolumeClaimStatus
PersistentVolumeClaimStatus: 1 phase, 2 accessModes text[], 3 capacity {quantity},
  4 conditions PersistentVolumeClaimCondition[], 5 allocatedResources {quantity},
  7 allocatedResourceStatuses {text}, 8 currentVolumeAttributesClassName text*, 9 modifyVolumeStatus ModifyVolumeStatus
ModifyVolumeStatus: 1 targetVolumeAttributesClassName, 2 status+
PersistentVolumeClaimCondition: 1 type+, 2 status+, 3 lastProbeTime+ time, 4 lastTransitionTime+ time, 5 reason,
  6 message
PersistentVolume: 1 metadata+ ObjectMeta, 2 spec+ PersistentVolumeSpec, 3 status+ PersistentVolumeStatus
PersistentVolumeSpec: 1 capacity {quantity}, 2 ...PersistentVolumeSource, 3 accessModes text[],
  4 claimRef ObjectReference, 5 persistentVolumeReclaimPolicy, 6 storageClassName, 7 mountOptions text[],
  8 volumeMode text*, 9 nodeAffinity VolumeNodeAffinity, 10 volumeAttributesClassName text*
${sourceMessages('PersistentVolumeSource', persistentTypes, legacyPersistentSources)}
SecretReference: 1 name, 2 namespace
VolumeNodeAffinity: 1 required NodeSelector
PersistentVolumeStatus: 1 phase, 2 message, 3 reason, 4 lastPhaseTransitionTime time
StorageClass: 1 metadata+ ObjectMeta, 2 provisioner+, 3 parameters {text}, 4 reclaimPolicy text*,
  5 mountOptions text[], 6 allowVolumeExpansion flag, 7 volumeBindingMode text*,
  8 allowedTopologies TopologySelectorTerm[]
TopologySelectorTerm: 1 matchLabelExpressions TopologySelectorLabelRequirement[]
TopologySelectorLabelRequirement: 1 key+, 2 values+ text[]
Lease: 1 metadata+ ObjectMeta, 2 spec+ LeaseSpec
LeaseSpec: 1 holderIdentity text*, 2 leaseDurationSeconds number, 3 acquireTime microTime, 4 renewTime microTime,
  5 leaseTransitions number, 6 strategy text*, 7 preferredHolder text*
EndpointSlice: 1 metadata+ ObjectMeta, 2 endpoints+ Endpoint[], 3 ports+ EndpointPort[], 4 addressType+
Endpoint: 1 addresses+ text[], 2 conditions+ EndpointConditions, 3 hostname text*, 4 targetRef ObjectReference,
  5 deprecatedTopology {text}, 6 nodeName text*, 7 zone text*, 8 hints EndpointHints
EndpointHints: 1 forZones EndpointHint[], 2 forNodes EndpointHint[]
EndpointHint: 1 name+
EndpointConditions: 1 ready flag, 2 serving flag, 3 terminating flag
EndpointPort: 1 name text*, 2 protocol text*, 3 port number, 4 appProtocol text*
Eviction: 1 metadata+ ObjectMeta, 2 deleteOptions DeleteOptions
DeleteOptions: 1 gracePeriodSeconds number, 2 preconditions Preconditions, 3 orphanDependents flag,
  4 propagationPolicy text*, 5 dryRun text[], 6 ignoreStoreReadErrorWithClusterBreakingPotential flag
Preconditions: 1 uid text*, 2 resourceVersion text*
Scale: 1 metadata+ ObjectMeta, 2 spec+ ScaleSpec, 3 status+ ScaleStatus
ScaleSpec: 1 replicas number?
ScaleStatus: 1 replicas+ number, 2 selector
PodDisruptionBudget: 1 metadata+ ObjectMeta, 2 spec+ PodDisruptionBudgetSpec, 3 status+ PodDisruptionBudgetStatus
PodDisruptionBudgetSpec: 1 minAvailable intOrText, 2 selector LabelSelector, 3 maxUnavailable intOrText,
  4 unhealthyPodEvictionPolicy text*
PodDisruptionBudgetStatus: 1 observedGeneration number?, 2 disruptedPods {time}, 3 disruptionsAllowed+ number,
  4 currentHealthy+ number, 5 desiredHealthy+ number, 6 expectedPods+ number, 7 conditions Condition[]
Deployment: 1 metadata+ ObjectMeta, 2 spec+ DeploymentSpec, 3 status+ DeploymentStatus
DeploymentSpec: 1 replicas number, 2 selector+ LabelSelector*, 3 template+ PodTemplateSpec,
  4 strategy+ DeploymentStrategy, 5 minReadySeconds number?, 6 revisionHistoryLimit number, 7 paused flag?,
  9 progressDeadlineSeconds number
PodTemplateSpec: 1 metadata+ ObjectMeta, 2 spec+ PodSpec
DeploymentStrategy: 1 type, 2 rollingUpdate RollingUpdateDeployment
RollingUpdateDeployment: 1 maxUnavailable intOrText, 2 maxSurge intOrText
DeploymentStatus: 1 observedGeneration number?, 2 replicas number?, 3 updatedReplicas number?,
  4 availableReplicas number?, 5 unavailableReplicas number?, 6 conditions WorkloadCondition[], 7 readyReplicas number?,
  8 collisionCount number, 9 terminatingReplicas number
WorkloadCondition: 1 type+, 2 status+, 4 reason, 5 message, 6 lastUpdateTime+ time, 7 lastTransitionTime+ time
ReplicaSet: 1 metadata+ ObjectMeta, 2 spec+ ReplicaSetSpec, 3 status+ ReplicaSetStatus
ReplicaSetSpec: 1 replicas number, 2 selector+ LabelSelector*, 3 template+ PodTemplateSpec, 4 minReadySeconds number?
ReplicaSetStatus: 1 replicas+ number, 2 fullyLabeledReplicas number?, 3 observedGeneration number?,
  4 readyReplicas number?, 5 availableReplicas number?, 6 conditions ReplicaSetCondition[], 7 terminatingReplicas number
ReplicaSetCondition: 1 type+, 2 status+, 3 lastTransitionTime+ time, 4 reason, 5 message
StatefulSet: 1 metadata+ ObjectMeta, 2 spec+ StatefulSetSpec, 3 status+ StatefulSetStatus
StatefulSetSpec: 1 replicas number, 2 selector+ LabelSelector*, 3 template+ PodTemplateSpec,
  4 volumeClaimTemplates PersistentVolumeClaim[], 5 serviceName+, 6 podManagementPolicy,
  7 updateStrategy+ StatefulSetUpdateStrategy, 8 revisionHistoryLimit number, 9 minReadySeconds number?,
  10 persistentVolumeClaimRetentionPolicy ClaimRetentionPolicy, 11 ordinals StatefulSetOrdinals
StatefulSetUpdateStrategy: 1 type, 2 rollingUpdate RollingUpdateStatefulSetStrategy
RollingUpdateStatefulSetStrategy: 1 partition number, 2 maxUnavailable intOrText
ClaimRetentionPolicy: 1 whenDeleted, 2 whenScaled
StatefulSetOrdinals: 1 start+ number
StatefulSetStatus: 1 observedGeneration number?, 2 replicas+ number, 3 readyReplicas number?, 4 currentReplicas number?,
  5 updatedReplicas number?, 6 currentRevision, 7 updateRevision, 9 collisionCount number,
  10 conditions ReplicaSetCondition[], 11 availableReplicas+ number
DaemonSet: 1 metadata+ ObjectMeta, 2 spec+ DaemonSetSpec, 3 status+ DaemonSetStatus
DaemonSetSpec: 1 selector+ LabelSelector*, 2 template+ PodTemplateSpec, 3 updateStrategy+ DaemonSetUpdateStrategy,
  4 minReadySeconds number?, 6 revisionHistoryLimit number
DaemonSetUpdateStrategy: 1 type, 2 rollingUpdate RollingUpdateDeployment
DaemonSetStatus: 1 currentNumberScheduled+ number, 2 numberMisscheduled+ number, 3 desiredNumberScheduled+ number,
  4 numberReady+ number, 5 observedGeneration number?, 6 updatedNumberScheduled number?, 7 numberAvailable number?,
  8 numberUnavailable number?, 9 collisionCount number, 10 conditions ReplicaSetCondition[]
ControllerRevision: 1 metadata+ ObjectMeta, 2 data+ json, 3 revision+ number
ReplicationController: 1 metadata+ ObjectMeta, 2 spec+ ReplicationControllerSpec, 3 status+ ReplicationControllerStatus
ReplicationControllerStatus: 1 replicas+ number, 2 fullyLabeledReplicas number?, 3 observedGeneration number?,
  4 readyReplicas number?, 5 availableReplicas number?, 6 conditions ReplicaSetCondition[]
ReplicationControllerSpec: 1 replicas number, 2 selector {text}, 3 template PodTemplateSpec, 4 minReadySeconds number?
PodTemplate: 1 metadata+ ObjectMeta, 2 template+ PodTemplateSpec
Job: 1 metadata+ ObjectMeta, 2 spec+ JobSpec, 3 status+ JobStatus
JobSpec: 1 parallelism number, 2 completions number, 3 activeDeadlineSeconds number, 4 selector LabelSelector,
  5 manualSelector flag, 6 template+ PodTemplateSpec, 7 backoffLimit number, 8 ttlSecondsAfterFinished number,
  9 completionMode text*, 10 suspend flag, 11 podFailurePolicy PodFailurePolicy, 12 backoffLimitPerIndex number,
  13 maxFailedIndexes number, 14 podReplacementPolicy text*, 15 managedBy text*, 16 successPolicy SuccessPolicy
PodFailurePolicy: 1 rules+ PodFailurePolicyRule[]
PodFailurePolicyRule: 1 action+, 2 onExitCodes OnExitCodes, 3 onPodConditions OnPodCondition[]
OnExitCodes: 1 containerName text*, 2 operator+, 3 values+ number[]
OnPodCondition: 1 type+, 2 status+
SuccessPolicy: 1 rules+ SuccessPolicyRule[]
SuccessPolicyRule: 1 succeededIndexes text*, 2 succeededCount number
JobStatus: 1 conditions JobCondition[], 2 startTime time, 3 completionTime time, 4 active number?,
  5 succeeded number?, 6 failed number?, 7 completedIndexes, 8 uncountedTerminatedPods UncountedTerminatedPods,
  9 ready number, 10 failedIndexes text*, 11 terminating number
JobCondition: 1 type+, 2 status+, 3 lastProbeTime+ time, 4 lastTransitionTime+ time, 5 reason, 6 message
UncountedTerminatedPods: 1 succeeded text[], 2 failed text[]
CronJob: 1 metadata+ ObjectMeta, 2 spec+ CronJobSpec, 3 status+ CronJobStatus
CronJobSpec: 1 schedule+, 2 startingDeadlineSeconds number, 3 concurrencyPolicy, 4 suspend flag,
  5 jobTemplate+ JobTemplateSpec, 6 successfulJobsHistoryLimit number, 7 failedJobsHistoryLimit number, 8 timeZone text*
JobTemplateSpec: 1 metadata+ ObjectMeta, 2 spec+ JobSpec
CronJobStatus: 1 active ObjectReference[], 4 lastScheduleTime time, 5 lastSuccessfulTime time
PriorityClass: 1 metadata+ ObjectMeta, 2 value+ number, 3 globalDefault flag?, 4 description, 5 preemptionPolicy text*
Role: 1 metadata+ ObjectMeta, 2 rules+ PolicyRule[]
ClusterRole: 1 metadata+ ObjectMeta, 2 rules+ PolicyRule[], 3 aggregationRule AggregationRule
PolicyRule: 1 verbs+ text[], 2 apiGroups text[], 3 resources text[], 4 resourceNames text[], 5 nonResourceURLs text[]
AggregationRule: 1 clusterRoleSelectors LabelSelector[]
RoleBinding: 1 metadata+ ObjectMeta, 2 subjects Subject[], 3 roleRef+ RoleRef
ClusterRoleBinding: 1 metadata+ ObjectMeta, 2 subjects Subject[], 3 roleRef+ RoleRef
RoleRef: 1 apiGroup+, 2 kind+, 3 name+
Subject: 1 kind+, 2 apiGroup, 3 name+, 4 namespace
MutatingWebhookConfiguration: 1 metadata+ ObjectMeta, 2 webhooks MutatingWebhook[]
MutatingWebhook: 1 name+, 2 clientConfig+ WebhookClientConfig, 3 rules RuleWithOperations[], 4 failurePolicy text*,
  5 namespaceSelector LabelSelector, 6 sideEffects+ text*, 7 timeoutSeconds number, 8 admissionReviewVersions+ text[],
  9 matchPolicy text*, 10 reinvocationPolicy text*, 11 objectSelector LabelSelector, 12 matchConditions MatchCondition[]
ValidatingWebhookConfiguration: 1 metadata+ ObjectMeta, 2 webhooks ValidatingWebhook[]
ValidatingWebhook: 1 name+, 2 clientConfig+ WebhookClientConfig, 3 rules RuleWithOperations[], 4 failurePolicy text*,
  5 namespaceSelector LabelSelector, 6 sideEffects+ text*, 7 timeoutSeconds number, 8 admissionReviewVersions+ text[],
  9 matchPolicy text*, 10 objectSelector LabelSelector, 11 matchConditions MatchCondition[]
WebhookClientConfig: 1 service ServiceReference, 2 caBundle bytes, 3 url text*
ServiceReference: 1 namespace+, 2 name+, 3 path text*, 4 port number
RuleWithOperations: 1 operations text[], 2 ...AdmissionRule
AdmissionRule: 1 apiGroups text[], 2 apiVersions text[], 3 resources text[], 4 scope text*
MatchCondition: 1 name+, 2 expression+
APIService: 1 metadata+ ObjectMeta, 2 spec+ APIServiceSpec, 3 status+ APIServiceStatus
APIServiceSpec: 1 service APIServiceReference, 2 group, 3 version, 4 insecureSkipTLSVerify flag?, 5 caBundle bytes,
  7 groupPriorityMinimum+ number, 8 versionPriority+ number
APIServiceReference: 1 namespace, 2 name, 3 port number
APIServiceStatus: 1 conditions APIServiceCondition[]
APIServiceCondition: 1 type+, 2 status+, 3 lastTransitionTime+ time, 4 reason, 5 message
ValidatingAdmissionPolicy: 1 metadata+ ObjectMeta, 2 spec+ ValidatingAdmissionPolicySpec,
  3 status+ ValidatingAdmissionPolicyStatus
ValidatingAdmissionPolicySpec: 1 paramKind ParamKind, 2 matchConstraints MatchResources, 3 validations Validation[],
  4 failurePolicy text*, 5 auditAnnotations AuditAnnotation[], 6 matchConditions MatchCondition[],
  7 variables MatchCondition[]
ParamKind: 1 apiVersion, 2 kind
MatchResources: 1 namespaceSelector LabelSelector, 2 objectSelector LabelSelector,
  3 resourceRules NamedRuleWithOperations[], 4 excludeResourceRules NamedRuleWithOperations[], 7 matchPolicy text*
NamedRuleWithOperations: 1 resourceNames text[], 2 ...RuleWithOperations
Validation: 1 expression+, 2 message, 3 reason text*, 4 messageExpression
AuditAnnotation: 1 key+, 2 valueExpression+
ValidatingAdmissionPolicyStatus: 1 observedGeneration number?, 2 typeChecking TypeChecking, 3 conditions Condition[]
TypeChecking: 1 expressionWarnings ExpressionWarning[]
ExpressionWarning: 2 fieldRef+, 3 warning+
ValidatingAdmissionPolicyBinding: 1 metadata+ ObjectMeta, 2 spec+ ValidatingAdmissionPolicyBindingSpec
ValidatingAdmissionPolicyBindingSpec: 1 policyName, 2 paramRef ParamRef, 3 matchResources MatchResources,
  4 validationActions text[]
MutatingAdmissionPolicy: 1 metadata+ ObjectMeta, 2 spec+ MutatingAdmissionPolicySpec
MutatingAdmissionPolicySpec: 1 paramKind ParamKind, 2 matchConstraints MatchResources, 3 variables MatchCondition[],
  4 mutations Mutation[], 5 failurePolicy text*, 6 matchConditions MatchCondition[], 7 reinvocationPolicy
Mutation: 2 patchType+, 3 applyConfiguration MutationExpression, 4 jsonPatch MutationExpression
MutationExpression: 1 expression
MutatingAdmissionPolicyBinding: 1 metadata+ ObjectMeta, 2 spec+ MutatingAdmissionPolicyBindingSpec
MutatingAdmissionPolicyBindingSpec: 1 policyName, 2 paramRef ParamRef, 3 matchResources MatchResources
ParamRef: 1 name, 2 namespace, 3 selector LabelSelector, 4 parameterNotFoundAction text*
TokenRequest: 1 metadata+ ObjectMeta, 2 spec+ TokenRequestSpec, 3 status+ TokenRequestStatus
TokenRequestStatus: 1 token+, 2 expirationTimestamp+ time
TokenRequestSpec: 1 audiences+ text[], 3 boundObjectRef+ BoundObjectReference*, 4 expirationSeconds+ number*
BoundObjectReference: 1 kind, 2 apiVersion, 3 name, 4 uid
TokenReview: 1 metadata+ ObjectMeta, 2 spec+ TokenReviewSpec, 3 status+ TokenReviewStatus
TokenReviewStatus: 1 authenticated flag?, 2 user+ UserInfo, 3 error, 4 audiences text[]
UserInfo: 1 username, 2 uid, 3 groups text[], 4 extra {texts}
TokenReviewSpec: 1 token, 2 audiences text[]
SelfSubjectReview: 1 metadata+ ObjectMeta, 2 status+ SelfSubjectReviewStatus
SelfSubjectReviewStatus: 1 userInfo+ UserInfo
SelfSubjectAccessReview: 1 metadata+ ObjectMeta, 2 spec+ SelfSubjectAccessReviewSpec,
  3 status+ SubjectAccessReviewStatus
SubjectAccessReview: 1 metadata+ ObjectMeta, 2 spec+ SubjectAccessReviewSpec, 3 status+ SubjectAccessReviewStatus
SubjectAccessReviewStatus: 1 allowed+ flag, 2 reason, 3 evaluationError, 4 denied flag?
SubjectAccessReviewSpec: 1 resourceAttributes ResourceAttributes, 2 nonResourceAttributes NonResourceAttributes,
  3 user, 4 groups text[], 5 extra {texts}, 6 uid
SelfSubjectAccessReviewSpec: 1 resourceAttributes ResourceAttributes,
  2 nonResourceAttributes NonResourceAttributes
ResourceAttributes: 1 namespace, 2 verb, 3 group, 4 version, 5 resource, 6 subresource, 7 name,
  8 fieldSelector FieldSelectorAttributes, 9 labelSelector LabelSelectorAttributes
FieldSelectorAttributes: 1 rawSelector, 2 requirements FieldSelectorRequirement[]
FieldSelectorRequirement: 1 key+, 2 operator+, 3 values text[]
LabelSelectorAttributes: 1 rawSelector, 2 requirements LabelSelectorRequirement[]
NonResourceAttributes: 1 path, 2 verb
SelfSubjectRulesReview: 1 metadata+ ObjectMeta, 2 spec+ SelfSubjectRulesReviewSpec, 3 status+ SubjectRulesReviewStatus
SubjectRulesReviewStatus: 1 resourceRules+ ResourceRule[], 2 nonResourceRules+ NonResourceRule[],
  3 incomplete+ flag, 4 evaluationError
ResourceRule: 1 verbs+ text[], 2 apiGroups text[], 3 resources text[], 4 resourceNames text[]
NonResourceRule: 1 verbs+ text[], 2 nonResourceURLs text[]
SelfSubjectRulesReviewSpec: 1 namespace
`;
