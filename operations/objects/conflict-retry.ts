/**
 * Read-modify-write for commands. Controllers update an object's status and annotations at any time, which makes a
 * conditional write fail although no user has changed the object.
 */
import { hasReason } from '../../api/meta/api-error.ts';

const maxAttempts = 20;

/**
 * Passes the result of `read` to `write`, and repeats both if `write` fails with Conflict. An error of `read` is
 * final, so checks that refuse the change belong there.
 */
export async function retryOnConflict<State, Result>(
  read: () => Promise<State>,
  write: (state: State) => Promise<Result>,
): Promise<Result> {
  for (let attempt = 1; ; attempt++) {
    const state = await read();
    try {
      return await write(state);
    } catch (error) {
      if (attempt === maxAttempts || !hasReason(error, 'Conflict')) throw error;
    }
  }
}
