import { Button, Group, Modal, TextInput } from '@mantine/core';
import { type ReactNode, useEffect, useState } from 'react';
import { useAction } from '../api/client.ts';
import { Failure } from './parts.tsx';

interface Props {
  readonly title: string;
  readonly submit: string;
  /** For destructive actions: the name that the user must type. */
  readonly confirm?: string;
  readonly disabled?: boolean;
  /** Receives the values of the named inputs. */
  readonly action: (values: Readonly<Record<string, string>>) => Promise<unknown>;
  readonly onClose: () => void;
  readonly children: ReactNode;
}

export function FormDialog({
  title,
  submit,
  confirm,
  disabled,
  action,
  onClose,
  children,
}: Props): ReactNode {
  const [typed, setTyped] = useState('');
  const { mutate, error, isPending } = useAction(action, onClose);
  return (
    <Dialog title={title} onClose={onClose}>
      <form
        className="stack"
        onSubmit={(event) => {
          event.preventDefault();
          mutate(Object.fromEntries(new FormData(event.currentTarget)) as Record<string, string>);
        }}
      >
        {children}
        {confirm && (
          <TextInput
            label={`Type ${confirm} to confirm`}
            autoComplete="off"
            data-autofocus
            value={typed}
            onChange={(event) => setTyped(event.target.value)}
          />
        )}
        <Failure error={error} />
        <Group justify="end" gap="xs">
          <Button variant="default" onClick={onClose}>
            Cancel
          </Button>
          <Button
            type="submit"
            color={confirm && 'red.9'}
            loading={isPending}
            disabled={disabled || typed !== (confirm ?? '')}
          >
            {submit}
          </Button>
        </Group>
      </form>
    </Dialog>
  );
}

/** Open for as long as it is mounted. */
export function Dialog({
  title,
  onClose,
  children,
  wide,
}: Pick<Props, 'title' | 'onClose' | 'children'> & { wide?: boolean }): ReactNode {
  const [opener] = useState(document.activeElement as HTMLElement | null);
  useEffect(() => () => opener?.focus(), [opener]);
  return (
    <Modal opened title={title} onClose={onClose} size={wide ? 'xl' : 'lg'}>
      <div className="stack">{children}</div>
    </Modal>
  );
}
