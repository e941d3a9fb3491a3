/** Organisations, projects and keys are stored as objects of internal kinds, which the REST API does not serve. */
import { createHash, randomBytes } from 'node:crypto';
import type { ObjectKey } from '../../engine/store.ts';

export const recordKey = <Kind extends string>(kind: Kind, name: string): ObjectKey<Kind> => ({
  kind,
  namespace: 'default',
  name,
});

/** Ops Manager's ids have the form of an ObjectId. */
export const isId = (text: string): boolean => /^[0-9a-f]{24}$/.test(text);
export const randomId = (): string => randomBytes(12).toString('hex');
export const derivedId = (...parts: readonly unknown[]): string =>
  createHash('sha256').update(JSON.stringify(parts)).digest('hex').slice(0, 24);
