/** The labels of a Namespace that say what its tasks may use (docs/security/pod-security.md). */
import { queueLabel, runtimeClassLabel } from './job-labels.ts';

export const securityPrefix = 'pod-security.kubernetes.io';
/**
 * Label on Namespace, set by administrators. `allow` or `forbid`: whether tasks may share their node's network. The
 * default is `forbid` at the level `restricted`, and otherwise `allow`.
 */
export const hostNetworkLabel = 'gantry.dev/host-network';
/** Label on Namespace, set by administrators. `allow` (the default) or `forbid` containers without an image. */
export const imagelessLabel = 'gantry.dev/imageless-tasks';

/** Returns whether Gantry gives a namespace with this label no more than one without it. */
export function restricts(label: string, value: string): boolean {
  if (label.startsWith(`${securityPrefix}/`)) return value !== 'privileged';
  if (label === hostNetworkLabel) return value === 'forbid';
  return [imagelessLabel, runtimeClassLabel, queueLabel].includes(label);
}
