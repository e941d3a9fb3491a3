/** Vitest setup file: property tests draw the same cases in every run. */
import fc from 'fast-check';

fc.configureGlobal({ seed: 20_240_229 });
