/** Connects a command to the operations on one application. */
import { ApiError } from '../../api/meta/api-error.ts';
import { printable } from '../../lib/terminal/output.ts';
import { type AppAccess, readApplication } from '../../operations/apps/app-access.ts';
import type { CommandContext } from '../command.ts';

/** Progress goes to standard output, unless `stream` says otherwise. */
export async function appAccess(
  context: CommandContext,
  name: string,
  stream: 'out' | 'err' = 'out',
): Promise<AppAccess> {
  const { io, clock, signal } = context;
  const { client, discovery, namespace } = await context.session();
  const onProgress = (text: string): void => io[stream](printable(`${text}\n`, io));
  return {
    client,
    discovery,
    namespace,
    name: name.replace(/^(applications?|app)\//, ''),
    clock,
    signal,
    onProgress,
  };
}

/** Also accepts `NAME@BRANCH`, which is how `gantry app list` shows a preview. */
export async function appOrPreviewAccess(context: CommandContext, shown: string): Promise<AppAccess> {
  const [name = '', branch] = shown.split(/@(.*)/s);
  const access = await appAccess(context, name);
  if (branch === undefined) return access;
  const preview = (await readApplication(access)).status.previews?.find((each) => each.branch === branch);
  if (preview) return { ...access, namespace: preview.namespace };
  throw new ApiError(
    'NotFound',
    `application/${access.name} has no preview of the branch "${branch}"; see 'gantry app list'`,
  );
}
