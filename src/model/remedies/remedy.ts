/** What a person or a program can do about a database that is blocked, degraded or at risk. */
import { ACTIONS, type Action, type Row } from './actions.ts';

/** The description is an imperative clause that starts with its condition, if any, and contains no command. */
export type Remedy = Action & {
  readonly description: string;
  /** Set if an action that is usually safe can discard writes in this case. */
  readonly losesData?: boolean;
};

/** How many acknowledged writes the action can discard, as a rank; 0 for none. */
export const riskOf = ({ action }: Pick<Remedy, 'action'>): number => ACTIONS[action].risk;

/** Those that lose nothing come first. The order is otherwise kept. */
export const safestFirst = <T extends { readonly losesData: boolean }>(remedies: readonly T[]): T[] =>
  remedies.toSorted((a, b) => Number(a.losesData) - Number(b.losesData));

export const manual = (description: string): Remedy => ({ action: 'Manual', description });

export const editSpec = (description: string, field?: string): Remedy => ({
  action: 'EditSpec',
  description,
  ...(field === undefined ? {} : { field }),
});

export const patchSpec = (description: string, field: string, patch: object): Remedy => ({
  action: 'EditSpec',
  description,
  field,
  patch,
});

/** The database that a remedy applies to. */
export interface RemedyScope {
  readonly namespace: string;
  readonly name: string;
  /** The namespace of its Kubernetes resource and pods, while the operator manages it. */
  readonly kubernetesNamespace?: string;
}

/** Null if the remedy is not a command. */
export function remedyCommand(
  remedy: Remedy,
  { kubernetesNamespace, ...database }: RemedyScope,
): string | null {
  const { belay, kubectl } = ACTIONS[remedy.action] as Row<Action>;
  return kubernetesNamespace === undefined || kubectl === 'belay'
    ? (belay?.(remedy, database) ?? null)
    : (kubectl?.(remedy, { ...database, namespace: kubernetesNamespace }) ?? null);
}

/** The remedies as one clause, for messages. */
export const remedyText = (remedies: readonly Remedy[], scope: RemedyScope): string =>
  remedies
    .toSorted((a, b) => riskOf(a) - riskOf(b) || Number(!!a.losesData) - Number(!!b.losesData))
    .map((remedy) => {
      const command = remedyCommand(remedy, scope);
      return command === null ? remedy.description : `${remedy.description}: ${command}`;
    })
    .join('; or ');
