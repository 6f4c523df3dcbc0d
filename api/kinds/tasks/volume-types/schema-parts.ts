/** The schema builders and checks that the API server passes to the declarations of volume types. */
import type { Static } from 'typebox';
import type { ObjectMeta } from '../../../meta/object-meta.ts';
import * as shapes from '../../shapes.ts';
import { claimSpecCauses, claimSpecShape } from '../claim-spec.ts';
import { downwardItemsShape } from '../task-downward.ts';
import * as fileSources from './file-sources.ts';

const others = { claimSpecShape, claimSpecCauses, downwardItemsShape };

// Use `typeof` of whole modules, because the package's declaration files cannot name their private types.
export type SchemaParts = typeof shapes & typeof fileSources & typeof others;
export const schemaParts: SchemaParts = { ...shapes, ...fileSources, ...others };

export interface ClaimTemplate {
  metadata?: ObjectMeta;
  spec: Static<typeof claimSpecShape>;
}
