/** The server checks one document at a time, so it cannot know that a missing object is part of the same input. */
import type { Problem } from '../base/error.ts';
import type { SourceDocument } from '../model/index.ts';
import { mapAt, textAt } from '../model/paths.ts';

/** Whether a warning is about a missing object that one of the documents declares. */
export function isResolvedInBatch(
  { message }: Problem,
  documents: readonly SourceDocument[],
  namespace: string,
): boolean {
  const [, kind, inNamespace, name, key] =
    /^(MongoDB|Secret|BackupStorage) (\S+)\/(\S+)(?: with key (\S+))? does not exist;/.exec(message) ?? [];
  if (kind === undefined) return false;
  return documents.some(
    ({ value }) =>
      textAt(value, 'kind') === kind &&
      textAt(value, 'metadata', 'name') === name &&
      (textAt(value, 'metadata', 'namespace') ?? namespace) === inNamespace &&
      (key === undefined || ['data', 'stringData'].some((field) => Object.hasOwn(mapAt(value, field), key))),
  );
}
