/** Devices that drivers tell of, and claims of them (resource.k8s.io/v1); tasks have devices through CDI files instead. */
import type { KubeObject } from '../../meta/object-meta.ts';
import { names } from '../names.ts';
import { messageKind } from './message-kind.ts';

interface ResourceClaim extends KubeObject {
  status: { allocation?: object; reservedFor?: object[] };
}

export const resourceClaimKind = messageKind<ResourceClaim>(names.ResourceClaim, {
  description: 'Devices that somebody wants.',
  columns: [['State', 'Whether it has them.', stateOf]],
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
  description: 'A claim of devices for each pod that names it.',
});

interface ResourceSlice extends KubeObject {
  spec: { nodeName?: string; driver: string; pool: { name: string } };
}

export const resourceSliceKind = messageKind<ResourceSlice>(names.ResourceSlice, {
  description: 'Devices that a driver has to give.',
  columns: [
    ['Node', 'Where they are.', ({ spec }) => spec.nodeName],
    ['Driver', 'Who gives them.', ({ spec }) => spec.driver],
    ['Pool', 'What they belong to.', ({ spec }) => spec.pool.name],
  ],
});

export const deviceClassKind = messageKind(names.DeviceClass, {
  description: 'Which devices a claim of this class may get.',
});
