/** Errors shared by all store implementations, so that their messages match. */
import { ApiError, type Reason } from '../meta/api-error.ts';
import type { Revision } from './store.ts';

/** The error for a revision that is compacted or in the future. */
export class RevisionError extends ApiError {
  readonly #numbers: { revision: Revision; bound: Revision };
  readonly #formatMessage: (revision: Revision, bound: Revision) => string;

  constructor(
    reason: Reason,
    numbers: { revision: Revision; bound: Revision },
    words: (revision: Revision, bound: Revision) => string,
  ) {
    super(reason, words(numbers.revision, numbers.bound));
    this.#numbers = numbers;
    this.#formatMessage = words;
  }

  /**
   * Returns a copy of this error with `offset` added to the revisions in its message, such as "revision 5 was
   * compacted". After a store migration, clients see all revisions shifted by an offset, and error messages
   * must show the same numbers.
   */
  later(offset: Revision): RevisionError {
    const { revision, bound } = this.#numbers;
    return new RevisionError(
      this.reason,
      { revision: revision + offset, bound: bound + offset },
      this.#formatMessage,
    );
  }
}

export function expired(revision: Revision, compactRevision: Revision): ApiError {
  return new RevisionError(
    'Expired',
    { revision, bound: compactRevision },
    (requested, oldest) => `revision ${requested} was compacted: the oldest retained is ${oldest}`,
  );
}

export function futureRevision(revision: Revision, current: Revision): ApiError {
  return new RevisionError(
    'BadRequest',
    { revision, bound: current },
    (requested, latest) => `revision ${requested} is in the future: the latest is ${latest}`,
  );
}

export function storeClosed(): ApiError {
  return new ApiError(
    'ServiceUnavailable',
    'the data store is closed because the process that uses it is shutting down',
  );
}
