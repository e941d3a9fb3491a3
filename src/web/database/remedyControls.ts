/** The control that carries out a remedy. */
import type { ProductionFinding } from '../../api/production.ts';
import type { NextStep } from '../../model/display/summary.ts';
import { ACTIONS, type Row } from '../../model/remedies/actions.ts';
import { type Button, tab } from '../../model/remedies/button.ts';
import type { ObjectName } from '../api/types.ts';
import { databaseUrl } from '../ui/format.ts';

/** A remedy of the status, or a fix of the production checklist. */
export type Step = NextStep & Partial<ProductionFinding['remedy']>;

export type Control = Exclude<Button, { kind: 'Tab' }>;

/** The checklist has three actions that no status has. */
const BUTTONS: Readonly<Record<string, Pick<Row<never>, 'button'>>> = {
  ...ACTIONS,
  AddStorage: { button: () => ({ kind: 'Storage', title: 'Add a storage', needs: 'edit' }) },
  CloneDatabase: { button: () => tab('Clone it', 'restore', 'edit') },
  ResetPassword: { button: () => tab('Open the users', 'connect', 'edit') },
};

/** Undefined if the remedy needs a shell, or comes from a newer release. */
export function controlOf(step: Step, database: ObjectName): Control | undefined {
  const button = BUTTONS[step.action ?? '']?.button?.(step, database);
  if (button?.kind !== 'Tab') return button;
  const { title, needs, query } = button;
  const href = databaseUrl(database, button.tab) + (query ? `?${new URLSearchParams(query)}` : '');
  return { kind: 'Link', title, needs, href };
}
