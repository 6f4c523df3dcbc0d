/**
 * Names the PersistentVolumeClaims of a job's tasks and adds the volumes that refer to them. Clients can use
 * this file without loading the Job schema.
 */
import type { Volume } from '../tasks/task-volumes.ts';
import type { Identity } from './stable-identity.ts';

export function claimNameOf(volume: string, task: string): string {
  return `${volume}-${task}`;
}

/**
 * Returns the task spec with one volume added for each volume claim template. An added volume replaces an
 * existing volume of the same name. Each added volume refers to the PersistentVolumeClaim `<template
 * name>-<task>`. `task` defaults to a dummy name, because there is no task yet when a job's template is
 * validated.
 */
export function withClaims<T extends { volumes?: Volume[] }>(
  spec: T,
  identity: Pick<Identity, 'volumeClaimTemplates'> | undefined,
  task = '0',
): T {
  const names = (identity?.volumeClaimTemplates ?? []).map(({ metadata }) => metadata.name);
  if (names.length === 0) return spec;
  const claimed = names.map((name) => ({
    name,
    persistentVolumeClaim: { claimName: claimNameOf(name, task) },
  }));
  const others = (spec.volumes ?? []).filter(({ name }) => !names.includes(name));
  return { ...spec, volumes: [...claimed, ...others] };
}
