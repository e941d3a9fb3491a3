/** A database's problems, each with its own remedies. */
import type { ReactNode } from 'react';
import type { ListedProblem } from '../../model/display/problems.ts';
import { Ago, Card } from '../ui/parts.tsx';
import { Remedies } from './Remedies.tsx';
import type { DatabaseProps } from './rights.ts';

const TONES = { critical: 'bad', warning: 'warn', info: 'neutral' } as const;

export const Problems = ({
  title,
  database,
  problems,
}: DatabaseProps & { title: string; problems: readonly ListedProblem[] }): ReactNode =>
  problems.length > 0 && (
    <Card title={title}>
      <ul className="problems">
        {problems.map(({ code, message, severity, since, remedies }) => (
          <li key={`${code} ${message}`} data-tone={TONES[severity]}>
            <div>
              {message}{' '}
              {code && (
                <span className="muted small nowrap">
                  <code>{code}</code>, first seen <Ago time={since} />
                </span>
              )}
            </div>
            <Remedies database={database} steps={remedies} />
          </li>
        ))}
      </ul>
    </Card>
  );
