/**
 * Parses the objects named on a command line: `jobs,tasks`, `job web api` or `job/web task/web-0-0`. Each
 * name ends up in the URL of an API request. Names such as `..` or `a?b` are rejected, because they would
 * send the request to a different URL.
 */
import { ApiError } from '../../api/meta/api-error.ts';
import { UsageError } from '../../lib/usage-error.ts';
import type { ApiResource, Discovery } from './discovery.ts';

/**
 * A resource type and the names of the selected objects. If `names` is empty, all objects of that type are
 * selected.
 */
export interface Target {
  resource: ApiResource;
  names: string[];
}

/**
 * Parses the arguments into targets. Throws UsageError if `TYPE NAME` and `TYPE/NAME` are mixed, and ApiError
 * for an unknown type or an invalid name.
 */
export async function parseTargets(args: readonly string[], discovery: Discovery): Promise<Target[]> {
  const [first, ...rest] = args;
  if (first === undefined)
    throw new UsageError('specify which resources: a type (jobs), TYPE NAME or TYPE/NAME');
  if (args.every((arg) => arg.includes('/'))) return pairs(args, discovery);
  if (first.includes('/'))
    throw new UsageError(
      'specify objects either as TYPE NAME… or as TYPE/NAME…; the two forms cannot be mixed',
    );
  for (const name of rest) checkName(name);
  const types = first.split(',').filter((word) => word !== '');
  const resources = (await Promise.all(types.map((word) => discovery.named(word)))).flat();
  return [...new Set(resources)].map((resource) => ({ resource, names: rest }));
}

async function pairs(args: readonly string[], discovery: Discovery): Promise<Target[]> {
  const targets: Target[] = [];
  for (const arg of args) {
    const slash = arg.indexOf('/');
    const name = arg.slice(slash + 1);
    checkName(name);
    const resource = await discovery.one(arg.slice(0, slash));
    const last = targets.at(-1);
    if (last?.resource === resource) last.names.push(name);
    else targets.push({ resource, names: [name] });
  }
  return targets;
}

/**
 * Throws ApiError BadRequest unless the name is safe as one URL path segment, with no separators or path
 * traversal.
 */
export function checkName(name: string): void {
  const problem =
    name === ''
      ? 'is empty'
      : name === '.' || name === '..'
        ? `may not be '${name}'`
        : forbiddenCharacter(name);
  if (problem) throw new ApiError('BadRequest', `the name ${JSON.stringify(name)} ${problem}`);
}

function forbiddenCharacter(name: string): string | undefined {
  const found = /[/%\s?#\\]|[^\x20-\x7e]/u.exec(name)?.[0];
  if (found === undefined) return undefined;
  return `may not contain ${JSON.stringify(found)}; use lower case letters, digits, - or .`;
}
