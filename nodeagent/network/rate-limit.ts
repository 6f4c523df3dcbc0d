/**
 * Limits a task's network bandwidth with tc-tbf, through the `bandwidth` CNI plugin. Ingress is limited on
 * the host end of the task's veth pair, and egress on a separate ifb device. The task cannot change either
 * limit.
 */
import type { NetworkRates } from '../../api/kinds/tasks/bandwidth.ts';
import { tryCommand } from '../command.ts';
import type { CniResult, PluginConfig } from './cni.ts';

/** The burst size, as a fraction of one second's traffic. */
const burstShare = 0.1;
/** The minimum burst size: the largest packet that the kernel passes unsegmented (64 KiB). */
const leastBurstBits = 8 * 64 * 1024;
/** The maximum burst size. The limit is needed because the kernel stores the burst size in 32 bits. */
const mostBurstBits = 2 ** 31;

export function hasRates({ ingress, egress }: NetworkRates): boolean {
  return ingress !== undefined || egress !== undefined;
}

/**
 * Returns the configuration for the `bandwidth` CNI plugin. A configuration without rates can be used to
 * remove a limit.
 */
export function rateLimit({ ingress, egress }: NetworkRates): PluginConfig {
  return {
    type: 'bandwidth',
    ...(ingress === undefined ? {} : { ingressRate: ingress, ingressBurst: burstOf(ingress) }),
    ...(egress === undefined ? {} : { egressRate: egress, egressBurst: burstOf(egress) }),
  };
}

function burstOf(rate: number): number {
  return Math.min(mostBurstBits, Math.max(leastBurstBits, Math.ceil(rate * burstShare)));
}

/**
 * Removes the traffic control queues (qdiscs) from the host end of the task's veth pair. This is needed to
 * change the rate limit of a running task. The `bandwidth` CNI plugin does not remove the qdiscs on DEL,
 * because it expects the whole interface to be deleted.
 */
export async function removeQueues({ interfaces = [] }: CniResult): Promise<void> {
  const ends = interfaces.filter(({ name, sandbox }) => !sandbox && name.startsWith('veth'));
  for (const { name } of ends)
    for (const queue of ['root', 'ingress']) await tryCommand('tc', ['qdisc', 'del', 'dev', name, queue]);
}
