/** Validates that a scheduler call has its required fields. */
import type { SchedulerCall } from '../../client/mesos/messages.ts';

/** The field that holds the payload of each call type, or undefined if no payload is required. */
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
  // The payload of a REQUEST call is optional. The master ignores this call, and the only known client that
  // sends it puts the payload in the wrong field.
  REQUEST: undefined,
  UPDATE_FRAMEWORK: 'update_framework',
};

/** Returns the Mesos error message for an invalid call, or undefined if the call is valid. */
export function schedulerCallProblem(call: SchedulerCall, principal?: string): string | undefined {
  const { type, framework_id, subscribe = call.update_framework } = call;
  if (type === undefined) return "Expecting 'type' to be present";
  if (!Object.hasOwn(parts, type)) return `unsupported call type ${type}`;
  const part = parts[type];
  if (part !== undefined && call[part] === undefined) return `Expecting '${part}' to be present`;
  if (!subscribe) return framework_id ? undefined : "Expecting 'framework_id' to be present";
  const { id, principal: given } = subscribe.framework_info;
  if (id?.value !== framework_id?.value) return "'framework_id' differs from 'subscribe.framework_info.id'";
  if (principal !== undefined && given && given !== principal)
    return `Authenticated principal '${principal}' does not match principal '${given}' set in \`FrameworkInfo\``;
  return undefined;
}
