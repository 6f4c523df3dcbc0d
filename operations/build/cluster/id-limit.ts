/** Explains the failures that a user or group ID outside the builder's user namespace causes. The kernel says only EINVAL. */
import { ApiError, hasReason } from '../../../api/meta/api-error.ts';

const symptom =
  /\b(l?f?chown|chgrp|ownership|set(res|e)?[ug]id|setgroups)\b.*invalid argument|insufficient UIDs or GIDs|unmapped (user|group)|no (user |group )?mapping found|not mapped|cannot be mapped/i;

export class IdLimit {
  #isSuspected = false;

  /** Takes each line of the build's output. */
  note(line: string): void {
    if (/^Line \d+: /.test(line)) this.#isSuspected = false;
    else this.#isSuspected ||= symptom.test(line.slice(0, 2000));
  }

  /** Returns the error of a failed build, with the limit added if the last step seems to have exceeded it. */
  explain(error: unknown): unknown {
    if (!hasReason(error, 'BadRequest') || !(this.#isSuspected || symptom.test(error.message.slice(0, 2000))))
      return error;
    return new ApiError(
      'BadRequest',
      `${error.message}; a build in the cluster has only the user and group IDs 0 to 65535, so use a lower ID, or build as root with GANTRY_BUILDER=local`,
    );
  }
}
