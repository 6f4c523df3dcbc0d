/**
 * Who may take addresses outside of the cluster for a service: who has the verb `use` on `services/externalips`, whose names are the
 * addresses. Nodes and tasks that connect to such an address are led to the service as well, so whoever could take any would read what is
 * meant for others (CVE-2020-8554).
 */

import { canonicalAddress } from '../../../lib/ip-address.ts';
import type { Service } from '../../kinds/resources.ts';
import { externalAddresses, externalAddressesCondition } from '../../kinds/services/external-addresses.ts';
import { ApiError } from '../../meta/api-error.ts';
import { withCondition } from '../../meta/conditions.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import { authorize } from '../access/authorize.ts';
import type { Call } from '../call.ts';

/** Throws ApiError Forbidden. Says in the status whether the addresses lead to the service. */
export function admitExternalAddresses(call: Call, object: AnyObject, old?: AnyObject): void {
  const { spec, status } = object as unknown as Service;
  const before = old as unknown as Service | undefined;
  const [wanted, known] = [writtenIn(spec), writtenIn(before?.spec)];
  const admitted = before ? externalAddresses(before) : [];
  const lacking = wanted.filter((address) => !admitted.includes(address) && !mayUse(call, object, address));
  const refused = lacking.find((address) => !known.includes(address));
  if (refused !== undefined) throw refusal(call, object, refused);
  if (lacking.length > 0)
    call.warnings.push(
      `spec.externalIPs: ${lacking.join(', ')} leads nowhere until somebody writes the service who may use it`,
    );
  const others = status?.conditions?.filter(({ type }) => type !== externalAddressesCondition) ?? [];
  if (wanted.length === 0 && others.length === (status?.conditions?.length ?? 0)) return;
  const condition = {
    type: externalAddressesCondition,
    status: 'True',
    reason: 'MayBeUsed',
    message: 'who set spec.externalIPs may use these addresses',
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
  const asked = { verb: 'use', group: '', resource: 'services', subresource: 'externalips' };
  return authorize({ ...asked, user, name, namespace }, backend.grants).allowed;
}

function refusal({ user, served }: Call, { metadata: { name } }: AnyObject, address: string): ApiError {
  const { group, plural: kind } = served.kind;
  const why = `spec.externalIPs: user ${JSON.stringify(user.name)} may not take ${address}: who has it gets what nodes and tasks send there. An administrator can allow it by a role with the verb use on services/externalips, and the address among its resourceNames`;
  return new ApiError('Forbidden', `${kind} ${JSON.stringify(name)} is forbidden: ${why}`, {
    group,
    kind,
    name,
  });
}
