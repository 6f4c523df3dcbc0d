/** Parses the value of `RUN --mount`. Pure functions. */
import { posix } from 'node:path';

const aliases: Record<string, string> = {
  src: 'source',
  dst: 'target',
  destination: 'target',
  readonly: 'ro',
  readwrite: 'rw',
};
const ownership = ['mode', 'uid', 'gid'];
/** Options for SELinux and mount flags, which a Containerfile may have. */
const buildahOptions = ['z', 'U', 'relabel', 'nosuid', 'nodev', 'noexec'];
const optionsByType = new Map([
  ['bind', ['from', 'source', 'ro', ...buildahOptions]],
  ['cache', ['from', 'source', 'ro', 'id', 'sharing', ...ownership, ...buildahOptions]],
  ['tmpfs', ['size', 'ro']],
  ['secret', ['id', 'source', 'required', 'env', 'ro', ...ownership]],
  ['ssh', ['id', 'required', 'ro', ...ownership]],
]);

/** Splits the options before it expands variables, so a comma in a variable cannot add an option. Throws Error. */
export function parseMount(
  text: string,
  workdir: string,
  expand: (word: string) => string,
): Record<string, string> {
  const { type = 'bind', ...options } = Object.fromEntries(
    text.split(',').map((field) => optionOf(field, expand)),
  );
  const known = optionsByType.get(type);
  if (!known)
    throw new Error(
      `unknown mount type ${JSON.stringify(type)}; use ${[...optionsByType.keys()].join(', ')}`,
    );
  const unknown = Object.keys(options).find(
    (name) => name !== 'target' && !known.includes(name.replace('Z', 'z')),
  );
  if (unknown !== undefined) throw new Error(`a ${type} mount has no option ${JSON.stringify(unknown)}`);
  if (options['target'] || (type !== 'secret' && type !== 'ssh'))
    options['target'] = posix.resolve('/', workdir, options['target'] ?? '');
  if (options['target'] === '/') throw new Error(`a ${type} mount needs a target other than /`);
  return { type, ...options };
}

function optionOf(field: string, expand: (word: string) => string): [string, string] {
  const [key = '', written] = field.split(/=(.*)/s);
  const lower = /^[ZU]$/.test(key) ? key : key.toLowerCase();
  const name = Object.hasOwn(aliases, lower) ? aliases[lower]! : lower;
  const value = written === undefined ? 'true' : expand(written);
  if (value.includes(','))
    throw new Error(`the mount option ${key} has a comma in its value ${JSON.stringify(value)}`);
  if (!['ro', 'rw', 'required'].includes(name)) {
    if (written === undefined && !buildahOptions.includes(name.replace('Z', 'z')))
      throw new Error(`the mount option ${JSON.stringify(key)} needs a value`);
    return [name, value];
  }
  if (!/^(true|false|t|f|1|0)$/i.test(value))
    throw new Error(`the mount option ${key} must be true or false`);
  const isTrue = /^[t1]/i.test(value);
  return name === 'rw' ? ['ro', String(!isTrue)] : [name, String(isTrue)];
}
