/**
 * Loads the static bearer tokens from the file given with `--token-file`. The file is read again when it
 * changes, so deleting a line revokes the token on that line.
 */

import type { Clock } from '../../../lib/clock.ts';
import type { Logger } from '../../../lib/logger.ts';
import { followFiles, rereadMs } from '../../meta/certificates/certificate.ts';
import { type Authenticator, createAuthenticator, loadTokenTable, type TokenTable } from './authenticate.ts';

/**
 * Loads the token file and reloads it when it changes. Throws if the file cannot be read at startup. If it
 * later becomes missing or malformed, the error is logged and the previous tokens stay in effect.
 */
export async function followTokenFile(
  file: string | undefined,
  { clock, logger }: { clock: Clock; logger: Logger },
): Promise<{ authenticator: Authenticator; stop(): Promise<void> }> {
  if (file === undefined) return { authenticator: createAuthenticator(), stop: async () => {} };
  const read = (): Promise<TokenTable> => loadTokenTable(file);
  const options = { tokens: await read() };
  const onChange = (tokens: TokenTable): void => {
    options.tokens = tokens;
  };
  const loop = followFiles({
    name: 'token-file',
    read,
    known: options.tokens,
    onChange,
    intervalMs: rereadMs,
    clock,
    logger,
  }).start();
  return { authenticator: createAuthenticator(options), stop: () => loop.stop() };
}
