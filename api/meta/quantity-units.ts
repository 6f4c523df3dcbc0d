/** Recognizes valid quantities whose unit is probably a mistake, such as `cpu: 500M` or `memory: 512`. */
import { NANO, parseQuantity } from './quantity.ts';

const million = 1_000_000n * NANO;

/** Returns a warning, or undefined if the quantity is plausible. `name` may be a quota's, such as `limits.cpu`. */
export function unitWarning(name: string, quantity: string): string | undefined {
  const resource = name.replace(/^(?:.*\/)?(?:requests|limits)\./, '');
  const { nano, family } = parseQuantity(quantity);
  const amount = Number(nano) / Number(NANO);
  if (resource === 'cpu' && nano >= million)
    return `${quantity} means ${amount} cores; write cores as in 2, or thousandths of a core as in 500m`;
  const isBytes = ['memory', 'storage', 'ephemeral-storage', 'sizeLimit'].includes(resource);
  if (!isBytes || nano <= 0n || nano >= million || family === 'binary') return undefined;
  const meant = quantity.endsWith('m') ? quantity.slice(0, -1) : amount;
  return `${quantity} means ${amount} bytes; write the unit, as in ${meant}Mi${Number(meant) <= 1024 ? ` or ${meant}Gi` : ''}`;
}
