/**
 * The program that the data tasks of a move run as `$GANTRY_BLOCK_COPY` (see ../scripts.ts). Each node runs its
 * own release of it, so a change of the streams' format needs new command names.
 */
import { runProcess } from '../../../../../lib/process-lifecycle.ts';
import { diff, digest, patch } from './block-copy.ts';

runProcess(async () => {
  const [command, cache] = process.argv.slice(2);
  if (command === 'digest' && cache !== undefined) digest(cache);
  else if (command === 'diff') diff();
  else if (command === 'patch' && cache !== undefined) patch(cache);
  else throw new Error(`unknown command "${command}"; use digest DIRECTORY, diff or patch DIRECTORY`);
});
