import "uplot/dist/uPlot.min.css";
import "./styles/base.css";
import "./styles/shell.css";
import "./styles/views.css";
import "./styles/group.css";
import { render } from "preact";
import { App } from "./app";
import { connect } from "./state/cluster";

const root = document.getElementById("app");
if (root) render(<App />, root);
connect();
