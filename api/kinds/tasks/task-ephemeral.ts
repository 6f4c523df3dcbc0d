/**
 * Schema and validation for ephemeral containers, which are added to a running task for debugging (kubectl
 * debug). They can be added only through the `ephemeralcontainers` subresource, are never restarted, and do
 * not hold up the task's readiness or completion.
 */
import { isDeepStrictEqual } from 'node:util';
import type { Static } from 'typebox';
import type { Cause } from '../../meta/api-error.ts';
import { causeIf } from '../../meta/api-error.ts';
import { forbidden } from '../causes.ts';
import { closedObject, optional, text } from '../shapes.ts';
import { validateMountModes } from './host-access.ts';
import { containerShape, duplicates, validateContainer } from './task-container.ts';
import { validateEnvironment } from './task-environment.ts';
import type { TemplateSpec } from './task-spec.ts';
import { validateVolumeMounts } from './task-volume-mounts.ts';

export const ephemeralContainerShape = closedObject({
  ...containerShape.properties,
  targetContainerName: optional(
    text('The name of the container whose PID namespace the ephemeral container joins.'),
  ),
});

export type EphemeralContainer = Static<typeof ephemeralContainerShape>;

type DebuggedSpec = Pick<TemplateSpec, 'containers' | 'initContainers' | 'volumes'> & {
  ephemeralContainers?: EphemeralContainer[];
};

/**
 * The fields that an ephemeral container may not set. They do not apply, because an ephemeral container is
 * only for debugging: it provides no service and has no guarantees.
 */
const forbiddenFields = [
  'ports',
  'startupProbe',
  'livenessProbe',
  'readinessProbe',
  'lifecycle',
  'resizePolicy',
] as const;

export const ephemeralOnCreate: Cause = forbidden(
  'spec.ephemeralContainers',
  'cannot be set on create; add ephemeral containers to a running task through the ephemeralcontainers subresource',
);

export function validateEphemeral(spec: DebuggedSpec): Cause[] {
  const { containers, initContainers = [], ephemeralContainers = [], volumes = [] } = spec;
  const others = [...containers, ...initContainers].map(({ name }) => name);
  const names = ephemeralContainers.map(({ name }) => name);
  const path = 'spec.ephemeralContainers';
  return [
    ...duplicates(names, (at) => `${path}[${at}].name`),
    ...ephemeralContainers.flatMap((container, index) => {
      const at = `${path}[${index}]`;
      return [
        ...validateContainer(container, at),
        ...validateVolumeMounts(container, volumes, at),
        ...validateEnvironment(container, at),
        ...validateMountModes(container, at),
        ...forbiddenFieldCauses(container, at),
        ...nameCauses(container, others, at),
      ];
    }),
  ];
}

function forbiddenFieldCauses(container: EphemeralContainer, path: string): Cause[] {
  const fields: string[] = forbiddenFields.filter((field) => container[field] !== undefined);
  if (Object.keys(container.resources).length > 0) fields.push('resources');
  return fields.map((field) => ({
    field: `${path}.${field}`,
    message: 'cannot be set for an ephemeral container',
    reason: 'FieldValueForbidden',
  }));
}

function nameCauses(
  { name, targetContainerName }: EphemeralContainer,
  others: readonly string[],
  path: string,
): Cause[] {
  if (others.includes(name))
    return [{ field: `${path}.name`, message: `Duplicate value: ${JSON.stringify(name)}` }];
  const isUnknown = targetContainerName !== undefined && !others.includes(targetContainerName);
  return causeIf(
    `${path}.targetContainerName`,
    isUnknown && `Not found: ${JSON.stringify(targetContainerName)}`,
  );
}

/** Rejects an update that changes or removes an existing ephemeral container. */
export function ephemeralChangeCauses(
  next: readonly EphemeralContainer[] = [],
  old: readonly EphemeralContainer[] = [],
): Cause[] {
  const isKept = old.every((container) => next.some((each) => isDeepStrictEqual(each, container)));
  if (isKept) return [];
  const message = 'existing ephemeral containers may not be removed or changed';
  return [{ field: 'spec.ephemeralContainers', message, reason: 'FieldValueForbidden' }];
}
