import { useCan } from '../api/session.ts';
import type { MongoDB } from '../api/types.ts';

export interface DatabaseProps {
  readonly database: MongoDB;
}

/** The Ops Manager project that owns the object's spec. */
export const managerOf = ({ metadata }: Pick<MongoDB, 'metadata'>): string | undefined =>
  metadata.annotations?.['belay.dev/managed-by'];

export function useRights(
  database: MongoDB,
): Readonly<Record<'operate' | 'edit' | 'readPasswords', boolean>> {
  const { namespace } = database.metadata;
  const operate = useCan('operator', namespace);
  return {
    operate,
    edit: operate && managerOf(database) === undefined,
    readPasswords: useCan('admin', namespace),
  };
}
