apiVersion: v1
kind: Pod
metadata:
    name:   NAME        # aligned
    labels:
        team:   TEAM    # with
        number: "NUMBER"        # care
spec:
    containers:
    -   name: main
        image:   nginx:1.NUMBER
        args:
        -   --first
        -   --second=x y
        ports:
        -   containerPort: 80
        -   containerPort: 443
    -   name:  side
        image: busybox
        command:    [ "sh" , '-c' , "sleep 1d" ]
    nodeSelector:   {   disk : ssd   }
    tolerations:
        -   key: a
            operator: Exists
