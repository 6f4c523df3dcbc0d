/**
 * Keeps tenants from holding a PersistentVolumeClaim, ending its hold or switching it to another volume. A tenant
 * who could do so could write to a volume while it is being replaced.
 */
import { heldByAnnotation, holderOf } from '../../kinds/storage/claim-hold.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import type { Call } from '../call.ts';
import { invalidError } from '../schema/field-errors.ts';
import { componentNames, isAdmin } from '../user.ts';

export function admitClaimHold({ user, served, warnings }: Call, claim: AnyObject, old?: AnyObject): void {
  if (user.name === componentNames.controllers) return;
  const volumeName = old?.spec?.['volumeName'];
  if (volumeName !== undefined && claim.spec?.['volumeName'] !== volumeName) {
    const message = "Forbidden: only Gantry's controllers may switch a claim to another volume";
    throw invalidError(served.kind, claim.metadata.name, [
      { field: 'spec.volumeName', message, reason: 'FieldValueForbidden' },
    ]);
  }
  const holder = old && holderOf(old);
  if (holderOf(claim) === holder || (old && isAdmin(user))) return;
  // Correct the object instead of refusing it, because `kubectl replace` and copies of a claim change the
  // annotation without the user's intent.
  const { [heldByAnnotation]: _given, ...others } = claim.metadata.annotations ?? {};
  claim.metadata.annotations = holder === undefined ? others : { ...others, [heldByAnnotation]: holder };
  warnings.push(
    `metadata.annotations[${heldByAnnotation}]: the change has no effect, because Gantry's controllers manage this annotation`,
  );
}
