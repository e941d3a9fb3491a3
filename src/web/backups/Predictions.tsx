/** The predicted restore time and monthly bytes of each storage, as bars on common scales. */
import type { ReactNode } from 'react';
import { formatBytes, formatDuration } from '../../base/units.ts';
import {
  NOT_KNOWN_YET,
  restoreMillisAt,
  restoreText,
  savingText,
  snapshotText,
} from '../../model/display/predictionText.ts';
import type { DatabaseProps } from '../database/rights.ts';
import { Ago, Card } from '../ui/parts.tsx';

const Bars = ({
  values,
  max,
  format,
}: {
  values: Readonly<Record<string, number>>;
  max: number;
  format: (value: number) => string;
}): ReactNode => (
  <dl className="bars small">
    {Object.entries(values).map(([label, value]) => (
      <div key={label}>
        <dt className="muted">{label}</dt>
        <dd>
          <i style={{ width: `${(70 * value) / (max || 1)}%` }} />
          {format(value)}
        </dd>
      </div>
    ))}
  </dl>
);

export function Predictions({ database }: DatabaseProps): ReactNode {
  const predictions = database.status?.backup?.predictions ?? [];
  if (predictions.length === 0) return null;
  const now = Date.now();
  const maxMillis = Math.max(...predictions.map((each) => restoreMillisAt(each, now)));
  const maxBytes = Math.max(...predictions.flatMap(({ monthly = {} }) => Object.values<number>(monthly)));
  return (
    <Card title="Predictions">
      {predictions.map((prediction) => {
        const { storage, restore, monthly } = prediction;
        const oplogMillis = restoreMillisAt(prediction, now) - restore.snapshotMillis;
        const saving = savingText(prediction);
        const next = database.status?.backup?.nextSnapshots?.find((each) => each.storage === storage);
        return (
          <div key={storage} className="set">
            <div>
              <h3>
                Storage <span className="muted">{storage}</span>
              </h3>
              <div className="muted small">Next snapshot: {snapshotText(prediction)}</div>
              {next && (
                <div className="muted small">
                  Expected <Ago time={next.at} />, because {next.message}.
                </div>
              )}
            </div>
            <section className="prediction">
              <h3>Restore to now: {restoreText(prediction, now)}</h3>
              <Bars
                values={{ Snapshot: restore.snapshotMillis, 'Later writes': oplogMillis }}
                max={maxMillis}
                format={formatDuration}
              />
            </section>
            <section className="prediction">
              <h3>Each month</h3>
              {monthly ? (
                <Bars
                  values={{
                    Stored: monthly.storedBytes,
                    Uploaded: monthly.uploadedBytes,
                    Downloaded: monthly.downloadedBytes,
                  }}
                  max={maxBytes}
                  format={formatBytes}
                />
              ) : (
                <div className="muted small">This is {NOT_KNOWN_YET}.</div>
              )}
              {saving && <div className="muted small">{saving}</div>}
            </section>
          </div>
        );
      })}
    </Card>
  );
}
