/** An input for a collection, which suggests the current names and those that a search has found. */
import { TextInput, type TextInputProps } from '@mantine/core';
import { useQuery } from '@tanstack/react-query';
import { type ReactNode, useId } from 'react';
import { MINUTE } from '../../base/units.ts';
import { databaseOf, isWholeDatabase } from '../../model/kinds/restoreNames.ts';
import { at, call } from '../api/client.ts';
import type { MongoDB } from '../api/types.ts';
import type { DatabaseProps } from '../database/rights.ts';

const MAX_SUGGESTIONS = 200;

/** The collections of one database, or each database as `db.*`. The names are only a help, so a failure gives none. */
function useNames({ metadata }: MongoDB, database: string | undefined, enabled: boolean): readonly string[] {
  const { data } = useQuery({
    queryKey: ['namespaces', metadata.uid, database],
    queryFn: () =>
      call('GET namespaces/{ns}/mongodb/{name}/collections', { ...at(metadata), query: { database } }),
    enabled,
    staleTime: MINUTE,
    refetchInterval: false,
  });
  return data?.items ?? [];
}

interface Props extends DatabaseProps, TextInputProps {
  readonly value: string;
  /** These include dropped collections. */
  readonly found: readonly string[];
  readonly allowsDatabases: boolean;
}

export function NameInput({ database, found, allowsDatabases, ...input }: Props): ReactNode {
  const listId = useId();
  const databases = useNames(database, undefined, true);
  const typedDatabase = databaseOf(`${input.value}.`);
  const collections = useNames(database, typedDatabase, databases.includes(`${typedDatabase}.*`));
  // Where only a collection is allowed, a database's name leads on to its collections.
  const names = [...found, ...collections, ...databases].map((name) =>
    isWholeDatabase(name) && !allowsDatabases ? name.slice(0, -1) : name,
  );
  const suggestions = [...new Set(names)].filter((name) => name.includes(input.value));
  return (
    <>
      <TextInput {...input} list={listId} autoComplete="off" />
      <datalist id={listId}>
        {suggestions.slice(0, MAX_SUGGESTIONS).map((name) => (
          <option key={name} value={name} />
        ))}
      </datalist>
    </>
  );
}
