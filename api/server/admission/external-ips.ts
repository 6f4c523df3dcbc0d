/**
 * Restricts who may set `spec.externalIPs` on a Service: the user needs the `use` verb on
 * `services/externalips`, with the IP address as the resource name. Traffic from nodes and tasks to an
 * external IP is routed to the Service, so unrestricted use would let a user intercept traffic meant for
 * other hosts (CVE-2020-8554).
 */

import { canonicalAddress } from '../../../lib/ip-address.ts';
import type { Service } from '../../kinds/resources.ts';
import { externalAddresses, externalAddressesCondition } from '../../kinds/services/external-addresses.ts';
import type { ApiError } from '../../meta/api-error.ts';
import { withCondition } from '../../meta/conditions.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import { authorize } from '../access/authorize.ts';
import type { Call } from '../call.ts';
import { forbiddenWrite } from '../objects/object-lifecycle.ts';

/**
 * Throws ApiError Forbidden if the user adds an external IP to a Service without permission. Also sets a
 * status condition that records whether the Service's external IPs are authorized. Only authorized IPs are
 * routed to the Service.
 */
export function admitExternalAddresses(call: Call, object: AnyObject, old?: AnyObject): void {
  const { spec, status } = object as Service;
  const before = old as Service | undefined;
  const [wanted, known] = [writtenIn(spec), writtenIn(before?.spec)];
  const admitted = before ? externalAddresses(before) : [];
  const lacking = wanted.filter((address) => !admitted.includes(address) && !mayUse(call, object, address));
  const refused = lacking.find((address) => !known.includes(address));
  if (refused !== undefined) throw forbiddenError(call, object, refused);
  if (lacking.length > 0)
    call.warnings.push(
      `spec.externalIPs: traffic to ${lacking.join(', ')} is not routed to this Service until the Service is updated by a user who has the RBAC verb "use" on services/externalips`,
    );
  const others = status?.conditions?.filter(({ type }) => type !== externalAddressesCondition) ?? [];
  if (wanted.length === 0 && others.length === (status?.conditions?.length ?? 0)) return;
  const condition = {
    type: externalAddressesCondition,
    status: 'True',
    reason: 'MayBeUsed',
    message:
      'traffic to spec.externalIPs is routed to this Service, because the user who set the addresses is authorized to use them',
  } as const;
  const conditions =
    wanted.length > 0 && lacking.length === 0
      ? withCondition(status?.conditions, condition, call.backend.clock.now())
      : others;
  const { conditions: _conditions, ...rest } = status ?? {};
  object['status'] = { ...rest, ...(conditions.length > 0 ? { conditions } : {}) };
}

const writtenIn = (spec: Service['spec'] | undefined): string[] =>
  (spec?.externalIPs ?? []).map(canonicalAddress);

function mayUse({ user, backend }: Call, { metadata: { namespace } }: AnyObject, name: string): boolean {
  const attributes = { verb: 'use', group: '', resource: 'services', subresource: 'externalips' };
  return authorize({ ...attributes, user, name, namespace }, backend.grants).allowed;
}

function forbiddenError(
  { user, served }: Call,
  { metadata: { name } }: AnyObject,
  address: string,
): ApiError {
  const why = `spec.externalIPs: user ${JSON.stringify(user.name)} may not use ${address}, because the Service would receive all traffic that nodes and tasks send to that address. An administrator can allow it with a role that grants the verb "use" on services/externalips and lists the address in resourceNames`;
  return forbiddenWrite(served.kind, name, { why });
}
