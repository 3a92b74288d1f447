import { useState, type ReactNode } from "react";
import { Checkbox, Notice, useApi } from "../../ui/index.ts";
import { visible } from "../data/payload.ts";
import { useText } from "./users-texts.ts";

const CLIENTS_MAX = 10;
const REFRESH_MS = 3000;

export interface LockOut {
  readonly notice: ReactNode;
  /** True until the brokers have responded, and until the operator has agreed to lock out the console itself. */
  readonly isBlocked: boolean;
}

/** Says who would be locked out if the user lost its password. */
export function useLockOut(user: string): LockOut {
  const t = useText();
  const [isMeant, setMeant] = useState(false);
  const { data, isPending } = useApi("GET /users/connections", { user }, { refreshMs: REFRESH_MS });
  if (isPending) return { notice: <p className="muted">{t.checkingConnections}</p>, isBlocked: true };
  if (data === undefined) return { notice: <Notice tone="warn">{t.connectionsUnknown}</Notice>, isBlocked: false };
  const { clients, isOwnLogin, unknownBrokers } = data;
  const notice = (
    <>
      {clients.length > 0 && (
        <Notice tone="warn">
          <p>{t.connected(clients.length)}</p>
          <ul className="security-clients">
            {clients.slice(0, CLIENTS_MAX).map(({ clientHost, clientId, connections }) => (
              <li key={`${clientHost} ${clientId}`}>
                <code>{clientHost}</code> {visible(clientId)} {t.connectionCount(connections)}
              </li>
            ))}
            {clients.length > CLIENTS_MAX && <li>…</li>}
          </ul>
          <p>{t.secondUser}</p>
        </Notice>
      )}
      {unknownBrokers.length > 0 && <Notice tone="warn">{t.brokersUnknown(unknownBrokers)}</Notice>}
      {clients.length === 0 && unknownBrokers.length === 0 && !isOwnLogin && (
        <p className="muted">{t.nobodyConnected}</p>
      )}
      {isOwnLogin && (
        <Notice tone="warn">
          <p>{t.ownLogin}</p>
          <Checkbox label={t.lockOutConsole} value={isMeant} onChange={setMeant} />
        </Notice>
      )}
    </>
  );
  return { notice, isBlocked: isOwnLogin && !isMeant };
}
