"""Trains a model and logs it with MLflow, or with `load`, opens the model of every run."""

import sys

import mlflow
from sklearn.datasets import load_iris
from sklearn.linear_model import LogisticRegression

X, y = load_iris(return_X_y=True)
if sys.argv[1:] == ["load"]:
    models = mlflow.search_logged_models(output_format="list")
    print(*(mlflow.pyfunc.load_model(model.model_uri).predict(X[:1])[0] for model in models))
else:
    with mlflow.start_run():
        model = LogisticRegression(max_iter=1000).fit(X, y)
        mlflow.log_metric("accuracy", model.score(X, y))
        mlflow.sklearn.log_model(model, name="iris", pip_requirements=["scikit-learn"])
