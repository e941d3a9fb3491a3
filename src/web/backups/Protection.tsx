import type { ReactNode } from 'react';
import type { Protection } from '../../model/display/protection.ts';
import type { Tone } from '../ui/format.ts';
import { Ago, Pill } from '../ui/parts.tsx';

const TONES: Readonly<Record<Protection['label'], Tone>> = {
  Proven: 'good',
  'Partly proven': 'info',
  'Not proven': 'warn',
  'Not protected': 'bad',
};

export const ProtectionBadge = ({ label, until, message }: Protection): ReactNode => (
  <span title={message}>
    <Pill tone={TONES[label]}>{label}</Pill>
    {until && (
      <div className="muted small nowrap">
        Restorable until <Ago time={until} />
      </div>
    )}
  </span>
);
