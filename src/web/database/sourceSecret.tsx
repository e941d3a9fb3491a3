/** The Secret with the connection string of a migration's source. It would outlive the migration and the database. */
import { Checkbox } from '@mantine/core';
import { type ReactNode, useState } from 'react';
import { at, call, hasStatus } from '../api/client.ts';
import type { MongoDB } from '../api/types.ts';

/** Offers to delete it. Call `remove` once the database no longer needs it. */
export function useSourceSecret({ metadata, spec }: MongoDB): {
  readonly checkbox: ReactNode;
  readonly remove: () => Promise<void>;
} {
  const name = spec.migration?.secretRef.name;
  // A Secret with another name is the user's own, and may serve other databases.
  const [isWanted, setIsWanted] = useState(name?.startsWith(`${metadata.name}-`) === true);
  const remove = async (): Promise<void> => {
    if (name === undefined || !isWanted) return;
    await call('DELETE namespaces/{ns}/secrets/{name}', at({ namespace: metadata.namespace, name })).catch(
      (error) => {
        if (!hasStatus(error, 404)) throw error;
      },
    );
  };
  const checkbox = name !== undefined && (
    <Checkbox
      label={`Also delete the Secret ${name}, which has the source's connection string`}
      checked={isWanted}
      onChange={({ target }) => setIsWanted(target.checked)}
    />
  );
  return { checkbox, remove };
}
