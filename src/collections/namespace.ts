import { isBuckets } from './collectionKind.ts';

export function splitNamespace(namespace: string): readonly [db: string, collection: string] {
  const dot = namespace.indexOf('.');
  return [namespace.slice(0, dot), namespace.slice(dot + 1)];
}

export const isApplicationDatabase = (db: string): boolean => !['', 'admin', 'config', 'local'].includes(db);
/** Whether a logical backup copies the documents of an application's collection. */
export const isDumped = (collection: string): boolean =>
  !collection.startsWith('system.') || isBuckets(collection) || collection === 'system.js';
