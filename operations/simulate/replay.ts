/** `gantry sim --recording`: what a scheduler wrote down (`scheduler/main --record`), decided again. */
import { once } from 'node:events';
import { createReadStream } from 'node:fs';
import { createInterface } from 'node:readline';
import { ApiError } from '../../api/meta/api-error.ts';
import { messageOf } from '../../lib/errors.ts';
import type { Output } from '../../lib/terminal/output.ts';
import { formatTable } from '../../lib/terminal/table.ts';
import {
  chooseProfile,
  type ProfileFlags,
  type ProfileSettings,
  profileOf,
} from '../../scheduler/profile-choice.ts';
import { type Replay, replay } from '../../scheduler/recording.ts';
import { nodeOrderOf } from '../../scheduler/scheduler.ts';

export interface ReplayOptions extends ProfileFlags {
  file: string;
  json: boolean;
}

const shownDifferences = 20;

/** Gives exit code 1 when a task went elsewhere than was recorded. */
export async function replayRecording(options: ReplayOptions, output: Output): Promise<number> {
  const { file, json } = options;
  const stream = createReadStream(file);
  await once(stream, 'open').catch((error: unknown) => {
    throw new ApiError('BadRequest', messageOf(error));
  });
  const lines = createInterface({ input: stream })[Symbol.asyncIterator]();
  const { name, settings, lends } = headerOf((await lines.next()).value, file);
  const { profile } =
    options.profile === undefined ? await profileOf(settings) : await chooseProfile(options);
  const result = await replay(
    { [Symbol.asyncIterator]: () => lines },
    { name, order: nodeOrderOf(name), profile, lends },
  );
  output.out(json ? `${JSON.stringify(result, null, 4)}\n` : textOf(result));
  return result.differences.length === 0 ? 0 : 1;
}

interface Header {
  name: string;
  settings: ProfileSettings;
  lends: boolean;
}

function headerOf(line: string | undefined, file: string): Header {
  try {
    const header = JSON.parse(line ?? '') as { name?: unknown; settings?: ProfileSettings; lends?: boolean };
    if (typeof header.name === 'string' && header.settings)
      return { name: header.name, settings: header.settings, lends: header.lends ?? true };
  } catch {
    // Told below.
  }
  throw new ApiError('BadRequest', `${file} is no recording of a scheduler`);
}

function textOf({ placed, differences, decisionHash }: Replay): string {
  const summary = `${placed} tasks placed, ${differences.length === 0 ? 'all as recorded' : `${differences.length} elsewhere than recorded`} (decision hash ${decisionHash})\n`;
  if (differences.length === 0) return summary;
  const rows = differences
    .slice(0, shownDifferences)
    .map(({ task, recorded, now }) => [task, recorded ?? '<none>', now ?? '<none>']);
  return `${formatTable([['TASK', 'RECORDED', 'NOW'], ...rows])}\n${summary}`;
}
