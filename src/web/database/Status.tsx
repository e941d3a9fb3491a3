/** A database's label, and what to do about its status. */
import { Group } from '@mantine/core';
import type { ReactNode } from 'react';
import { formatCount } from '../../base/units.ts';
import type { NextStep, StatusLabel } from '../../model/display/summary.ts';
import { capitalize, labelTone, type Tone } from '../ui/format.ts';
import { Card, Copyable, Pill } from '../ui/parts.tsx';

export const StatusBadge = ({ label, warnings }: { label: StatusLabel; warnings: number }): ReactNode => (
  <Group gap="2px 8px">
    <span className="pill" data-tone={labelTone(label)} data-solid={label === 'Down'}>
      {label}
    </span>
    {warnings > 0 && <span className="warning-count">{formatCount(warnings, 'warning')}</span>}
  </Group>
);

export const NextSteps = ({ steps }: { steps: readonly NextStep[] }): ReactNode =>
  steps.length > 0 && (
    <Card title="What to do" actions={steps.length > 1 && <span className="muted small">Safest first</span>}>
      <ul className="remedies">
        {steps.map(({ description, command, losesData }) => (
          <li key={`${description} ${command}`}>
            <div>
              {capitalize(description)} {losesData && <Pill tone="bad">Can lose data</Pill>}
            </div>
            {command && <Copyable text={command} />}
          </li>
        ))}
      </ul>
    </Card>
  );

/** Plainer than a notice, so that only the status stands out. */
export const Findings = ({
  title,
  tone,
  texts,
}: {
  title: string;
  tone: Tone;
  texts: readonly string[];
}): ReactNode =>
  texts.length > 0 && (
    <Card title={title}>
      <ul className="findings" data-tone={tone}>
        {texts.map((text) => (
          <li key={text}>{text}</li>
        ))}
      </ul>
    </Card>
  );
