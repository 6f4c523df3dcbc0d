/** Formats amounts, so that every page uses the same units. Pure functions. */

const byteUnits = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'];
const bitUnits = ['bit', 'kbit', 'Mbit', 'Gbit', 'Tbit'];

/** Formats an amount of a resource. CPU is given in millicores. */
export function amountText(resource: string, amount: number): string {
  if (resource.endsWith('cpu')) return coresText(amount / 1000);
  if (/(memory|storage)$|^hugepages-/.test(resource)) return bytesText(amount);
  if (resource.endsWith('/disk-bandwidth')) return `${bytesText(amount)}/s`;
  if (resource.endsWith('/network-bandwidth')) return `${scaled(amount, 1000, bitUnits)}/s`;
  return countText(amount);
}

export function coresText(cores: number): string {
  if (cores > 0 && cores < 0.01) return '<0.01 cores';
  return counted(Number(cores.toFixed(cores < 100 ? 2 : 0)), 'core');
}

export function bytesText(bytes: number): string {
  return scaled(bytes, 1024, byteUnits);
}

function scaled(value: number, base: number, units: readonly string[]): string {
  const power = Math.max(
    0,
    units.findLastIndex((_, at) => value >= base ** at),
  );
  const size = value / base ** power;
  return `${Number(size.toFixed(size < 100 ? 1 : 0))} ${units[power]}`;
}

/** Returns `12,345.678`. This avoids `Intl`, whose first use delays a page by tens of milliseconds. */
export function countText(count: number): string {
  const rounded = Number.isInteger(count) ? count : Math.round(count * 1000) / 1000;
  return String(rounded).replace(/\d+/, (whole) => whole.replace(/\B(?=(\d{3})+$)/g, ','));
}

/** Returns `1 task` or `2,000 tasks`. */
export function counted(count: number, noun: string): string {
  return `${countText(count)} ${noun}${count === 1 ? '' : 's'}`;
}

export function percent(part: number): string {
  return `${Math.round(100 * (part || 0))}%`;
}

/** Returns a resource's name for a label: `CPU`, `Network bandwidth`. Vendors' names stay as they are. */
export function resourceTitle(resource: string): string {
  const name = resource.replace(/^gantry\.dev\//, '').replace(/^pods$/, 'tasks');
  if (name.includes('/')) return name;
  return name.replaceAll('-', ' ').replace(/\bcpu\b|^./g, (text) => text.toUpperCase());
}
