// @module-tag release
/** The operating contract of the template object-store. */
import { describe } from 'vitest';
import { needs, root } from '../../../kit/prerequisites.ts';
import { engines, seaweedfs } from '../images.ts';
import { operatingContract } from './contract.ts';
import { adapter } from './object-store-adapter.ts';

describe('the operating contract of object-store', needs(root, seaweedfs, engines), () => {
  operatingContract(adapter);
});
