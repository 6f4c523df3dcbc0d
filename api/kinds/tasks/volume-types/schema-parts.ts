/** The schema builders and checks that the API server passes to the declarations of volume types. */
import type { Static } from 'typebox';
import type { ObjectMeta } from '../../../meta/object-meta.ts';
import * as shapes from '../../shapes.ts';
import { claimSpecCauses, claimSpecShape } from '../claim-spec.ts';
import { downwardItemsShape } from '../task-downward.ts';
import * as fileSources from './file-sources.ts';

export const schemaParts = { ...shapes, ...fileSources, claimSpecShape, claimSpecCauses, downwardItemsShape };
export type SchemaParts = typeof schemaParts;

export interface ClaimTemplate {
  metadata?: ObjectMeta;
  spec: Static<typeof claimSpecShape>;
}
