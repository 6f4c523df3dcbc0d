/** The steps that the claim controller can take for a PersistentVolumeClaim that has no volume yet. */
import type { PersistentVolume } from '../../../api/kinds/resources.ts';

export type ProvisioningAction =
  /** Sets annotations on the claim. A null value removes the annotation. */
  | { do: 'annotate'; annotations: Record<string, string | null> }
  | { do: 'provision'; volume: PersistentVolume }
  | { do: 'tell'; reason: string; message: string; type: 'Normal' | 'Warning' };
