/** What must hold between the fields of a NodePool. */

import { durationError, durationMs } from '../../../lib/duration.ts';
import { isLoopback } from '../../../lib/ip-address.ts';
import { type Cause, causeIf } from '../../meta/api-error.ts';
import { labelValueError, qualifiedNameError } from '../../meta/names.ts';
import { resourceAmounts } from '../../meta/quantity.ts';
import { caBundleCauses, requiredValue } from '../causes.ts';
import { machineLabel, poolLabel } from '../nodes/node-labels.ts';
import type { NodePool, ProviderCall } from './node-pool-schema.ts';

/** Its machines' ids, with a number and a mark of the pool behind the name, are names of nodes and hosts. */
export const maxPoolNameLength = 40;

const dayMs = 86_400_000;

export function nodePoolCauses({ spec }: NodePool): Cause[] {
  const { min, max, warm, balancedBy, template } = spec;
  return [
    ...causeIf('spec.min', min > max && 'must not be more than max'),
    ...causeIf('spec.warm', warm > max && 'must not be more than max'),
    ...causeIf('spec.balancedBy', balancedBy !== undefined && qualifiedNameError(balancedBy)),
    ...templateCauses(template),
    ...callCauses(spec.provision, 'spec.provision'),
    ...callCauses(spec.release, 'spec.release'),
    ...periodCauses('spec.idleAfter', spec.idleAfter, 0, 30 * dayMs),
    ...periodCauses('spec.arrivesWithin', spec.arrivesWithin, 1000, dayMs),
    ...periodCauses('spec.lostAfter', spec.lostAfter, 60_000, 30 * dayMs),
  ];
}

function templateCauses({ cpu, memory, resources, labels, taints }: NodePool['spec']['template']): Cause[] {
  const amounts = resourceAmounts({ ...resources, cpu, memory });
  const fieldOf = (name: string): string =>
    name === 'cpu' || name === 'memory' ? `spec.template.${name}` : `spec.template.resources.${name}`;
  const given = ['cpu', 'memory'].filter((name) => name in resources);
  return [
    ...given.flatMap((name) =>
      causeIf(`spec.template.resources.${name}`, `belongs into spec.template.${name}`),
    ),
    ...Object.entries(amounts).flatMap(([name, amount]) =>
      causeIf(fieldOf(name), amount <= 0 && 'must be more than 0'),
    ),
    ...Object.entries(labels).flatMap(([key, value]) =>
      causeIf(
        `spec.template.labels.${key}`,
        [poolLabel, machineLabel].includes(key)
          ? 'is set by the pool itself'
          : (qualifiedNameError(key) ?? labelValueError(value)),
      ),
    ),
    ...taints.flatMap(({ key, value = '' }, at) =>
      causeIf(`spec.template.taints[${at}].key`, qualifiedNameError(key) ?? labelValueError(value)),
    ),
  ];
}

function callCauses({ command, webhook, timeout }: ProviderCall, path: string): Cause[] {
  const whose = (command === undefined) === (webhook === undefined);
  return [
    ...(whose ? [requiredValue(path, 'exactly one of command and webhook')] : []),
    ...causeIf(`${path}.command[0]`, command !== undefined && programError(command[0] ?? '')),
    ...causeIf(
      `${path}.command`,
      command?.some((word) => word.includes('\0')) && 'must not have NUL characters',
    ),
    ...(webhook ? webhookCauses(webhook, `${path}.webhook`) : []),
    ...periodCauses(`${path}.timeout`, timeout, 1000, 3_600_000),
  ];
}

/** A plain file name: which directory it is in, the operator of the controllers says. */
function programError(name: string): string | undefined {
  return /^[A-Za-z0-9_][A-Za-z0-9_.+-]{0,127}$/.test(name)
    ? undefined
    : 'must be the name of a program in the directory --machine-providers of the controllers, without a path';
}

function webhookCauses({ url, caBundle }: NonNullable<ProviderCall['webhook']>, path: string): Cause[] {
  return [...causeIf(`${path}.url`, urlError(url)), ...caBundleCauses(caBundle, `${path}.caBundle`)];
}

function urlError(text: string): string | undefined {
  if (!URL.canParse(text)) return 'must be a URL such as https://machines.example.com/pools';
  const { protocol, host, username, password, hash } = new URL(text);
  if (protocol !== 'https:' && !(protocol === 'http:' && isLoopback(host)))
    return 'must begin with https://; http:// only for the machine of the controllers itself';
  if (username !== '' || password !== '') return 'must not have a user or password: name a secret';
  return hash === '' ? undefined : 'must not have a fragment';
}

function periodCauses(field: string, text: string, leastMs: number, mostMs: number): Cause[] {
  const ms = durationMs(text);
  const wrong = durationError(text, mostMs);
  return causeIf(field, wrong ?? (ms !== undefined && ms < leastMs && `must be at least ${leastMs / 1000}s`));
}
