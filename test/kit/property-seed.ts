/**
 * Gives every property-based test a fixed seed, so that a run's result depends only on the code. Set
 * GANTRY_PROPERTY_SEED to another number to try other inputs.
 */
import * as fc from 'fast-check';

fc.configureGlobal({ seed: Number(process.env['GANTRY_PROPERTY_SEED'] ?? 1) });
