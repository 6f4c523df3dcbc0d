/**
 * Implements `gantry sim --recording`, which replays a scheduler's recording (`scheduler/main --record`) and
 * recomputes its decisions.
 */
import { once } from 'node:events';
import { createReadStream } from 'node:fs';
import { createInterface } from 'node:readline';
import { ApiError } from '../../api/meta/api-error.ts';
import { messageOf } from '../../lib/errors.ts';
import { tryParseJson } from '../../lib/json.ts';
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
}

export type { Replay };

export async function replayRecording(options: ReplayOptions): Promise<Replay> {
  const { file } = options;
  const stream = createReadStream(file);
  await once(stream, 'open').catch((error: unknown) => {
    throw new ApiError('BadRequest', messageOf(error));
  });
  const lines = createInterface({ input: stream })[Symbol.asyncIterator]();
  const { name, settings, lends } = headerOf((await lines.next()).value, file);
  const { profile } =
    options.profile === undefined ? await profileOf(settings) : await chooseProfile(options);
  return replay({ [Symbol.asyncIterator]: () => lines }, { name, order: nodeOrderOf(name), profile, lends });
}

interface Header {
  name: string;
  settings: ProfileSettings;
  lends: boolean;
}

function headerOf(line: string | undefined, file: string): Header {
  const header = tryParseJson<{ name?: unknown; settings?: ProfileSettings; lends?: boolean }>(line);
  if (typeof header?.name === 'string' && header.settings)
    return { name: header.name, settings: header.settings, lends: header.lends ?? true };
  throw new ApiError('BadRequest', `${file} is not a scheduler recording`);
}
