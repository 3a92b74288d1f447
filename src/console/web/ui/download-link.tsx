import type { MouseEvent, ReactNode } from "react";
import { BASE_PATH } from "./base-path.ts";
import { downloadUrl, saveFile, type InputOf, type KeyOf } from "./client.ts";
import { toast } from "./toast.tsx";

interface DownloadLinkProps<Key extends KeyOf<"download">> {
  readonly route: Key;
  readonly input: InputOf<Key>;
  readonly className?: string;
  readonly children: ReactNode;
}

export function DownloadLink<Key extends KeyOf<"download">>({
  route,
  input,
  ...rest
}: DownloadLinkProps<Key>): ReactNode {
  const start = (event: MouseEvent): void => {
    event.preventDefault();
    saveFile(route, input).catch(toast);
  };
  return <a {...rest} download href={BASE_PATH + downloadUrl(route, input)} onClick={start} />;
}
