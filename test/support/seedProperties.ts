/** Vitest setup file: property tests draw the same cases in every run. */
import * as fc from 'fast-check';

fc.configureGlobal({ seed: 20_240_229 });
