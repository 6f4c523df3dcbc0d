/** Breakages that were written after `gantry why`, to measure how it does on cases that it was not developed against. */
import type { Breakage } from './breakage.ts';

export const heldOutBreakages: Record<string, Breakage> = {};
