import { CircleAlert, CircleCheck, X } from "lucide-react";
import { useEffect, useState, type ReactNode } from "react";
import { Button } from "./controls.tsx";
import { useCommonText } from "./messages.ts";
import { ErrorText } from "./states.tsx";

const SHOWN_MS = 5000;
const SHOWN_MAX = 4;
let show: ((message: string | Error) => void) | undefined;
let lastId = 0;

/** Reports the outcome of an action. An error stays until it is closed. */
export function toast(message: string | Error): void {
  show?.(message);
}

export function Toasts(): ReactNode {
  const t = useCommonText();
  const [toasts, setToasts] = useState<readonly { id: number; message: string | Error }[]>([]);
  const remove = (id: number): void => setToasts((all) => all.filter((each) => each.id !== id));
  useEffect(() => {
    show = (message) => {
      const id = ++lastId;
      setToasts((all) => [...all, { id, message }].slice(-SHOWN_MAX));
      if (typeof message === "string") setTimeout(() => remove(id), SHOWN_MS);
    };
  }, []);
  return (
    <div className="toasts" aria-live="polite">
      {toasts.map(({ id, message }) => (
        <div key={id} className="toast">
          {typeof message === "string" ? <CircleCheck className="text-good" /> : <CircleAlert className="text-bad" />}
          <p>{typeof message === "string" ? message : <ErrorText error={message} />}</p>
          <Button variant="ghost" small icon={X} label={t.close} onClick={() => remove(id)} />
        </div>
      ))}
    </div>
  );
}
