/** The names for getting one collection back from a snapshot. */
import { Button, Group, TextInput } from '@mantine/core';
import { type ReactNode, useState } from 'react';
import type { Job } from '../change/Review.tsx';

/** `source` is absent while no snapshot reaches the chosen moment. */
export function CollectionForm({
  initial,
  source,
  review,
}: {
  initial: string;
  source: object | undefined;
  review: (job: Job) => void;
}): ReactNode {
  const [from, setFrom] = useState(initial);
  const [named, setNamed] = useState('');
  const suggested = `${from || 'shop.orders'}_restored`;
  const restoreAs = named || suggested;
  return (
    <Group gap="xs" align="end">
      <TextInput
        label="Collection"
        placeholder="shop.orders"
        value={from}
        onChange={({ target }) => setFrom(target.value)}
      />
      <TextInput
        label="Restore as"
        placeholder={suggested}
        value={named}
        onChange={({ target }) => setNamed(target.value)}
      />
      <Button
        variant="default"
        disabled={!source || from === ''}
        onClick={() =>
          review({
            title: `Restore ${from} as ${restoreAs}`,
            kind: 'Restore',
            spec: { ...source, namespaces: [from], restoreAs },
          })
        }
      >
        Get collection back…
      </Button>
    </Group>
  );
}
