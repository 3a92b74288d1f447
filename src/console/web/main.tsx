import "./styles/index.css";
import { QueryClientProvider } from "@tanstack/react-query";
import { createRoot } from "react-dom/client";
import { clusterPages } from "./pages/cluster/index.tsx";
import { dataPages } from "./pages/data/index.tsx";
import { schemaPages } from "./pages/schemas/index.tsx";
import { securityPages } from "./pages/security/index.tsx";
import { App } from "./shell/app.tsx";
import { queryClient } from "./ui/queries.ts";

createRoot(document.querySelector("#root") as HTMLElement).render(
  <QueryClientProvider client={queryClient}>
    <App pages={[...clusterPages, ...dataPages, ...schemaPages, ...securityPages]} />
  </QueryClientProvider>,
);
