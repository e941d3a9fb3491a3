/** The dialog that plans a lock-out, carries it out and shows its result. */
import { Button, Checkbox, Group } from '@mantine/core';
import { useQuery } from '@tanstack/react-query';
import { type ReactNode, useState } from 'react';
import type { LockOut } from '../../api/lockOut.ts';
import { tokenLines, userLines } from '../../api/lockOutText.ts';
import { useAction } from '../api/action.ts';
import { call } from '../api/client.ts';
import { Dialog } from '../ui/FormDialog.tsx';
import { Failure, Notice } from '../ui/parts.tsx';

export interface LockOutTarget {
  readonly name: string;
  readonly body: { readonly namespace: string; readonly users: string[] } | { readonly tokens: string[] };
}

const Report = ({ result, isPlan }: { result: LockOut; isPlan: boolean }): ReactNode =>
  [
    ...result.tokens.map((token) => tokenLines(token, isPlan)),
    ...result.users.map((user) => userLines(user, isPlan)),
  ].map(([heading, ...details], index) => (
    <div key={index}>
      The {heading}.
      <ul>
        {details.map((line) => (
          <li key={line}>{line.trim()}</li>
        ))}
      </ul>
    </div>
  ));

const usePlan = (
  body: LockOutTarget['body'],
  replaceSecrets: boolean,
  enabled = true,
): ReturnType<typeof useQuery<LockOut>> =>
  useQuery({
    queryKey: ['lock-out', body, replaceSecrets],
    queryFn: () => call('POST lock-outs', { body: { ...body, replaceSecrets }, query: { dryRun: 'true' } }),
    gcTime: 0,
    enabled,
  });

/** What ends with a token, and what it leaves behind. */
export function TokenReport({ id }: { id: string }): ReactNode {
  const { data } = usePlan({ tokens: [id] }, false);
  return data && <Report result={data} isPlan />;
}

export function LockOutDialog({
  target: { name, body },
  onClose,
}: {
  target: LockOutTarget;
  onClose: () => void;
}): ReactNode {
  const [replaceSecrets, setReplaceSecrets] = useState(false);
  const run = useAction(() => call('POST lock-outs', { body: { ...body, replaceSecrets } }));
  const plan = usePlan(body, replaceSecrets, run.isIdle);
  const hasPasswords =
    replaceSecrets || plan.data?.tokens.some(({ secrets }) => secrets.some(({ user }) => user));
  const result = run.data ?? plan.data;
  return (
    <Dialog title={`Lock out ${name}`} onClose={onClose}>
      {result && <Report result={result} isPlan={!run.data} />}
      {!run.data && hasPasswords && (
        <Checkbox
          label="Also replace these passwords, and end the connections of their users"
          checked={replaceSecrets}
          onChange={({ target }) => setReplaceSecrets(target.checked)}
        />
      )}
      {!run.data &&
        Boolean(plan.data?.users.length) &&
        'Applications that log in as these users fail until they restart with new credentials.'}
      {run.data?.users.some(({ unconfirmed }) => unconfirmed.length > 0) && (
        <Notice tone="warn" title="Some connections may still work">
          Repeat the lock-out when those members and their agents are back.
        </Notice>
      )}
      <Failure error={run.error ?? plan.error} />
      <Group justify="end" gap="xs">
        <Button variant="default" onClick={onClose}>
          {run.data ? 'Done' : 'Cancel'}
        </Button>
        {!run.data && (
          <Button color="red.9" loading={run.isPending} disabled={!plan.data} onClick={() => run.mutate()}>
            Lock out
          </Button>
        )}
      </Group>
    </Dialog>
  );
}
