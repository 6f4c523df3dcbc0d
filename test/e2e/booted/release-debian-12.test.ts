// @module-tag release
import { describeRelease } from './release-suite.ts';

describeRelease('bookworm');
