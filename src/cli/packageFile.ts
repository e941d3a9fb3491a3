import { fileURLToPath } from 'node:url';

/** The path of a file of the package. This module is two levels below the root, both as source and compiled. */
export const packageFile = (relative: string): string =>
  fileURLToPath(new URL(`../../${relative}`, import.meta.url));
