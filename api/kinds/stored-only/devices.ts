/**
 * Defines the Kubernetes dynamic resource allocation kinds (resource.k8s.io/v1), such as ResourceClaim. The
 * API server accepts and stores these objects so that Kubernetes clients keep working, but the objects have
 * no effect on tasks. Gantry gives tasks their devices through Container Device Interface (CDI) files.
 */
import type { KubeObject } from '../../meta/object-meta.ts';
import { names } from '../names.ts';
import { messageKind } from './message-kind.ts';

interface ResourceClaim extends KubeObject {
  status: { allocation?: object; reservedFor?: object[] };
}

export const resourceClaimKind = messageKind<ResourceClaim>(names.ResourceClaim, {
  description: 'A ResourceClaim is a request for devices.',
  columns: [
    [
      'State',
      'Whether devices are allocated to this claim, and whether the claim is reserved for a pod or other consumer.',
      stateOf,
    ],
  ],
});

function stateOf({ metadata, status: { allocation, reservedFor = [] } }: ResourceClaim): string {
  const states = [
    ...(metadata.deletionTimestamp ? ['deleted'] : []),
    ...(allocation ? ['allocated'] : []),
    ...(reservedFor.length > 0 ? ['reserved'] : []),
  ];
  return states.join(',') || 'pending';
}

export const resourceClaimTemplateKind = messageKind(names.ResourceClaimTemplate, {
  description: 'A template from which a ResourceClaim is created for each pod that references it.',
});

interface ResourceSlice extends KubeObject {
  spec: { nodeName?: string; driver: string; pool: { name: string } };
}

export const resourceSliceKind = messageKind<ResourceSlice>(names.ResourceSlice, {
  description: 'A ResourceSlice lists the devices that a driver provides.',
  columns: [
    ['Node', 'The node that has the devices.', ({ spec }) => spec.nodeName],
    ['Driver', 'The driver that provides the devices.', ({ spec }) => spec.driver],
    ['Pool', 'The resource pool that the devices belong to.', ({ spec }) => spec.pool.name],
  ],
});

export const deviceClassKind = messageKind(names.DeviceClass, {
  description:
    'A DeviceClass defines which devices can be allocated to a ResourceClaim that requests the class.',
});
