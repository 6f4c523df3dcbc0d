/** Parses the argument of a command that acts on one object of a fixed kind. */
import type { KindNames } from '../../api/kinds/names.ts';
import { UsageError } from '../../lib/usage-error.ts';
import { parseReference } from '../../operations/objects/task-name.ts';
import type { Session } from '../session.ts';

/** Accepts `NAME`, `TYPE/NAME` and `TYPE NAME`. Throws UsageError for another type, or for several objects. */
export async function oneObject(
  args: readonly string[],
  expected: Pick<KindNames, 'group' | 'kind' | 'singular'>,
  { discovery, namespace }: Session,
): Promise<{ namespace: string; name: string }> {
  const usage = `specify one ${expected.kind}, as ${expected.singular}/NAME`;
  const text = args.join('/');
  if (text === '' || text.split('/').length > 2) throw new UsageError(usage);
  const { group = expected.group, kind = expected.kind, name } = await parseReference(text, discovery);
  if (kind !== expected.kind || group !== expected.group)
    throw new UsageError(`${text} is a ${kind}; ${usage}`);
  return { namespace, name };
}
