/**
 * Selects which controllers run: `*` (all), `*,-deployment` (all except one) or `job,queue` (only these).
 * This lets operators disable Gantry's controllers for kinds that a real kube-controller-manager manages.
 */
import { ApiError } from '../api/meta/api-error.ts';

export type ControllerFilter = (name: string) => boolean;

/** Controllers whose work another one has taken over. The flag still accepts their names. */
const mergedControllers = ['canary-traffic'];

/** Parses the value of the `--controllers` flag. `known` lists the valid controller names. */
export function parseControllersFlag(list: string, known: readonly string[]): ControllerFilter {
  const items = list.split(',').map((item) => item.trim());
  const named = items.map((item) => item.replace(/^-/, ''));
  const unknown = named.find((name) => name !== '*' && ![...known, ...mergedControllers].includes(name));
  if (unknown !== undefined)
    throw new ApiError(
      'BadRequest',
      `--controllers: unknown controller '${unknown}'; valid values are ${known.join(', ')}, or * for all`,
    );
  return (name) => !items.includes(`-${name}`) && (items.includes('*') || items.includes(name));
}
