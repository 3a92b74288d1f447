import type { MouseEvent, ReactNode } from "react";
import { BASE_PATH } from "./base-path.ts";
import { downloadUrl, withTicket, type InputOf, type KeyOf } from "./client.ts";
import { toast } from "./toast.tsx";

interface DownloadLinkProps<Key extends KeyOf<"download">> {
  readonly route: Key;
  readonly input: InputOf<Key>;
  readonly className?: string;
  readonly children: ReactNode;
}

/** The browser fetches the file itself, so that a large one goes straight to the disk. */
export function DownloadLink<Key extends KeyOf<"download">>({
  route,
  input,
  ...rest
}: DownloadLinkProps<Key>): ReactNode {
  const url = downloadUrl(route, input);
  const start = (event: MouseEvent): void => {
    event.preventDefault();
    withTicket(url).then((href) => Object.assign(document.createElement("a"), { href, download: "" }).click(), toast);
  };
  return <a {...rest} download href={BASE_PATH + url} onClick={start} />;
}
