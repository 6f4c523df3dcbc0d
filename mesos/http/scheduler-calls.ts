/** What must be there in a scheduler's call for it to be taken. Pure. */
import type { SchedulerCall } from '../../client/mesos/messages.ts';

/** By type: the message that says more, where there is one. */
const parts: Readonly<Record<string, keyof SchedulerCall | undefined>> = {
  SUBSCRIBE: 'subscribe',
  TEARDOWN: undefined,
  ACCEPT: 'accept',
  DECLINE: 'decline',
  ACCEPT_INVERSE_OFFERS: 'accept_inverse_offers',
  DECLINE_INVERSE_OFFERS: 'decline_inverse_offers',
  REVIVE: undefined,
  SUPPRESS: undefined,
  KILL: 'kill',
  SHUTDOWN: 'shutdown',
  ACKNOWLEDGE: 'acknowledge',
  RECONCILE: 'reconcile',
  ACKNOWLEDGE_OPERATION_STATUS: 'acknowledge_operation_status',
  RECONCILE_OPERATIONS: 'reconcile_operations',
  MESSAGE: 'message',
  // The one client that makes this call puts its requests elsewhere, and nobody reads them.
  REQUEST: undefined,
  UPDATE_FRAMEWORK: 'update_framework',
};

/** Undefined when it is fine; otherwise Mesos' words for what is wrong. */
export function schedulerCallProblem(call: SchedulerCall, principal?: string): string | undefined {
  const { type, framework_id, subscribe = call.update_framework } = call;
  if (type === undefined) return "Expecting 'type' to be present";
  if (!Object.hasOwn(parts, type)) return `the call ${type} is not known here`;
  const part = parts[type];
  if (part !== undefined && call[part] === undefined) return `Expecting '${part}' to be present`;
  if (!subscribe) return framework_id ? undefined : "Expecting 'framework_id' to be present";
  const { id, principal: given } = subscribe.framework_info;
  if (id?.value !== framework_id?.value) return "'framework_id' differs from 'subscribe.framework_info.id'";
  if (principal !== undefined && given && given !== principal)
    return `Authenticated principal '${principal}' does not match principal '${given}' set in \`FrameworkInfo\``;
  return undefined;
}
