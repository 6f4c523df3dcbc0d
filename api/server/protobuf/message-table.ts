/** The one table of Kubernetes' types, from which the API server derives their JSON and protobuf encodings. */

import { apiVersionOf, type KindNames } from '../../kinds/names.ts';
import { kindMessages } from '../../kinds/protobuf/message-schema.ts';
import { readMessages } from '../../kinds/protobuf/notation.ts';
import { definitionMessages } from './definition-messages.ts';
import { protobufMessages } from './protobuf-messages.ts';
import { responseMessages } from './response-messages.ts';

/** The bytes with which every protobuf body starts. */
export const protobufPrefix = Buffer.from('k8s\0');

export const schema = readMessages(protobufMessages + kindMessages + definitionMessages + responseMessages);

const mutatingPolicyKinds = ['MutatingAdmissionPolicy', 'MutatingAdmissionPolicyBinding'];

/** The kinds that have a protobuf message, by apiVersion. */
export const rootKinds: Readonly<Record<string, readonly string[]>> = {
  v1: [
    'Binding',
    'Pod',
    'Node',
    'Namespace',
    'Event',
    'Service',
    'ConfigMap',
    'Secret',
    'ServiceAccount',
    'PersistentVolumeClaim',
    'PersistentVolume',
    'Endpoints',
    'ResourceQuota',
    'LimitRange',
    'ReplicationController',
    'PodTemplate',
    'ComponentStatus',
    'Status',
    'APIVersions',
    'APIGroupList',
    'APIGroup',
    'APIResourceList',
  ],
  'coordination.k8s.io/v1': ['Lease'],
  'events.k8s.io/v1': ['Event'],
  'storage.k8s.io/v1': [
    'StorageClass',
    'CSINode',
    'CSIDriver',
    'VolumeAttachment',
    'CSIStorageCapacity',
    'VolumeAttributesClass',
  ],
  'networking.k8s.io/v1': ['Ingress', 'IngressClass', 'NetworkPolicy', 'ServiceCIDR', 'IPAddress'],
  'autoscaling/v1': ['HorizontalPodAutoscaler', 'Scale'],
  'autoscaling/v2': ['HorizontalPodAutoscaler'],
  'node.k8s.io/v1': ['RuntimeClass'],
  'resource.k8s.io/v1': ['ResourceClaim', 'ResourceClaimTemplate', 'ResourceSlice', 'DeviceClass'],
  'flowcontrol.apiserver.k8s.io/v1': ['FlowSchema', 'PriorityLevelConfiguration'],
  'certificates.k8s.io/v1': ['CertificateSigningRequest'],
  'discovery.k8s.io/v1': ['EndpointSlice'],
  'apps/v1': ['Deployment', 'ReplicaSet', 'StatefulSet', 'DaemonSet', 'ControllerRevision'],
  'batch/v1': ['Job', 'CronJob'],
  'policy/v1': ['Eviction', 'PodDisruptionBudget'],
  'scheduling.k8s.io/v1': ['PriorityClass'],
  'rbac.authorization.k8s.io/v1': ['Role', 'ClusterRole', 'RoleBinding', 'ClusterRoleBinding'],
  'meta.k8s.io/v1': ['PartialObjectMetadata'],
  'meta.k8s.io/v1beta1': ['PartialObjectMetadata'],
  'apidiscovery.k8s.io/v2': ['APIGroupDiscoveryList'],
  'apiextensions.k8s.io/v1': ['CustomResourceDefinition'],
  'apiregistration.k8s.io/v1': ['APIService'],
  'admissionregistration.k8s.io/v1': [
    'MutatingWebhookConfiguration',
    'ValidatingWebhookConfiguration',
    'ValidatingAdmissionPolicy',
    'ValidatingAdmissionPolicyBinding',
    ...mutatingPolicyKinds,
  ],
  'admissionregistration.k8s.io/v1beta1': mutatingPolicyKinds,
  'admissionregistration.k8s.io/v1alpha1': mutatingPolicyKinds,
  'authentication.k8s.io/v1': ['TokenRequest', 'TokenReview', 'SelfSubjectReview'],
  'authorization.k8s.io/v1': [
    'SelfSubjectAccessReview',
    'SelfSubjectRulesReview',
    'SubjectAccessReview',
    'LocalSubjectAccessReview',
  ],
};

/**
 * Maps an apiVersion and kind to the name of its protobuf message. Only kinds whose message has a different
 * name than the kind are listed.
 */
const messageNames: Readonly<Record<string, string>> = {
  'events.k8s.io/v1 Event': 'NewerEvent',
  'autoscaling/v1 HorizontalPodAutoscaler': 'OlderAutoscaler',
  'authorization.k8s.io/v1 LocalSubjectAccessReview': 'SubjectAccessReview',
};

const messagesByKind = new Map(
  Object.entries(rootKinds).map(([apiVersion, kinds]) => [
    apiVersion,
    new Map(kinds.map((kind) => [kind, messageNames[`${apiVersion} ${kind}`] ?? kind])),
  ]),
);

/** Returns undefined for Gantry's own kinds, and for those that are custom resources in Kubernetes. */
export function messageNameOf(apiVersion: string, kind: string): string | undefined {
  return messagesByKind.get(apiVersion)?.get(kind);
}

export function hasMessage(kind: Pick<KindNames, 'group' | 'version' | 'kind'>): boolean {
  return messageNameOf(apiVersionOf(kind), kind.kind) !== undefined;
}
