// tsconfig.pure.json uses this in place of the typings of @exodus/bytes, which would declare Node's globals.
export function legacyHookDecode(input: Uint8Array): string;
