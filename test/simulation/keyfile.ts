import { parseKeyfile } from '../../src/model/mongodb/keyfile.ts';

function keysOf(keyfile: string): readonly string[] {
  const keys = parseKeyfile(keyfile);
  return keys.ok ? keys.value : [];
}

/** Two processes authenticate to each other if their keyfiles have a key in common. */
export const shareKey = (a: string, b: string): boolean =>
  a === b || keysOf(a).some((key) => keysOf(b).includes(key));
